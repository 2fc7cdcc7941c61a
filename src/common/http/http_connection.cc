// The state machine of one HTTP connection. SocketConnection::Phase lists its states.
#include "common/http/http_connection.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>
#include <utility>

#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>
#include <poll.h>

#include "common/base/check.h"
#include "common/base/clock.h"

namespace holdfast::http {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

// The input buffer has this much more room than the largest head needs.
constexpr std::size_t kSpareInputBytes = std::size_t{16} << 10U;

// An adopted connection may be a Unix socket, whose address Asio would misread as IPv6.
std::string PeerAddressOf(const tcp::socket& socket) {
  error_code error;
  const tcp::endpoint peer = socket.remote_endpoint(error);
  const int family = peer.data()->sa_family;
  return !error && (family == AF_INET || family == AF_INET6) ? peer.address().to_string() : "";
}

// Returns whether the socket was reset, or has failed a keepalive probe. Asio could wait for that,
// but then every read of the socket would need a call of epoll_ctl.
bool IsBroken(tcp::socket& socket) {
  pollfd state{socket.native_handle(), 0, 0};
  return poll(&state, 1, 0) > 0;
}

// Each pending operation holds a shared_ptr to its connection, and so may the handler.
class SocketConnection final : public Connection,
                               public std::enable_shared_from_this<SocketConnection> {
 public:
  SocketConnection(ServerState& server, tcp::socket&& socket, Origin origin,
                   asio::ssl::context* tls_context);

  void Start() override;
  void Close() override;
  void CloseAfterNextResponse() override { is_draining_ = true; }
  void CheckTimeouts(BootTime now) override;
  std::optional<BootTime> idle_since() const override;

  HttpRequest& request() override { return request_; }
  bool from_this_machine() const override { return origin_.from_this_machine; }
  bool from_shared_listener() const override { return origin_.from_shared_listener; }
  const ssl_st* tls() override { return tls_ == nullptr ? nullptr : tls_->native_handle(); }
  void MarkAuthenticated() override { authenticate_by_ = BootTime::max(); }
  void DisableTimeouts() override { timeouts_disabled_ = true; }
  void SetObserver(ConnectionObserver& new_observer) override;
  ConnectionObserver* observer() const override { return observer_; }
  void Respond(HttpResponse&& response) override;
  void BeginStream(HttpResponse&& response) override;
  void SendPiece(std::string&& piece, bool last) override;
  void Drop() override { Close(); }

 private:
  using TlsStream = asio::ssl::stream<tcp::socket&>;

  enum class Phase {
    kHandshake,
    kIdle,       // No byte of the next request has arrived.
    kReceiving,  // A part of a request has arrived.
    kServing,    // The handler has the request.
    kSending,    // A response or a piece of a stream is being written.
    kStreaming,  // A stream waits for its next piece.
    kLingering,  // The last response is sent, and input is discarded.
    kClosed,
  };

  void Enter(Phase phase);
  // The end of the time that the current phase may take.
  BootTime Deadline() const;

  void OnEstablished();
  // Starts a read, unless one is pending.
  void Read();
  void OnRead(const error_code& error, std::size_t bytes);
  // Parses the buffered input, and then dispatches a request, rejects it, or reads on.
  void Parse();
  void Reject(int status, const Error& error);

  // Writes `output_` and then calls `on_written`, possibly before it returns.
  void Write(void (SocketConnection::*on_written)());
  void OnSent();
  // Goes on to the next request, or to the next piece of the stream.
  void Continue();
  // Ends the connection after its last response.
  void Finish();

  ServerState& server_;
  tcp::socket socket_;
  // Wraps the socket; null for plain text.
  const std::unique_ptr<TlsStream> tls_;
  const Origin origin_;
  const std::string peer_address_;
  ConnectionObserver* observer_ = nullptr;

  Phase phase_ = Phase::kHandshake;
  BootTime phase_began_ = BootNow();
  BootTime authenticate_by_ = BootTime::max();
  bool timeouts_disabled_ = false;

  // The buffer is not initialized, so that only the pages that are used take memory. Its first
  // `input_size_` bytes are not parsed yet. They are never moved while a read is pending.
  const std::size_t input_capacity_;
  const std::unique_ptr<char[]> input_;
  std::size_t input_size_ = 0;
  std::size_t lingered_bytes_ = 0;
  bool is_reading_ = false;
  // The client has shut down its sending side.
  bool input_ended_ = false;
  RequestReader reader_;
  HttpRequest request_;
  bool is_head_ = false;
  bool is_draining_ = false;

  // The head and the body, which are written together without being joined.
  std::array<std::string, 2> output_;
  bool close_after_output_ = false;
  bool is_stream_ = false;
  // The request was rejected before its end, so the client may still be sending it.
  bool rejected_ = false;
};

SocketConnection::SocketConnection(ServerState& server, tcp::socket&& socket, Origin origin,
                                   asio::ssl::context* tls_context)
    : server_(server),
      socket_(std::move(socket)),
      tls_(tls_context == nullptr ? nullptr : std::make_unique<TlsStream>(socket_, *tls_context)),
      origin_(origin),
      peer_address_(PeerAddressOf(socket_)),
      input_capacity_(server.options.max_head_bytes + kSpareInputBytes),
      input_(new char[input_capacity_]),
      reader_(server.options.max_head_bytes, server.options.max_body_bytes) {
  error_code ignored;
  socket_.non_blocking(true, ignored);
  if (server.handler->requires_authentication()) {
    authenticate_by_ = phase_began_ + server.options.auth_timeout;
  }
}

void SocketConnection::Start() {
  server_.connections.insert(shared_from_this());
  server_.shared_connections += origin_.from_shared_listener ? 1 : 0;
  if (tls_ == nullptr) {
    return OnEstablished();
  }
  tls_->async_handshake(asio::ssl::stream_base::server,
                        [self = shared_from_this()](const error_code& error) {
                          error ? self->Close() : self->OnEstablished();
                        });
}

void SocketConnection::OnEstablished() {
  if (phase_ != Phase::kClosed) {
    server_.handler->OnConnection(shared_from_this());
    Continue();
  }
}

void SocketConnection::Close() {
  if (phase_ == Phase::kClosed) {
    return;
  }
  Enter(Phase::kClosed);
  error_code ignored;
  socket_.close(ignored);
  const std::shared_ptr<Connection> self = shared_from_this();
  server_.connections.erase(self);
  server_.shared_connections -= origin_.from_shared_listener ? 1 : 0;
  if (observer_ != nullptr) {
    std::exchange(observer_, nullptr)->OnClosed();
  }
}

void SocketConnection::SetObserver(ConnectionObserver& new_observer) {
  HF_CHECK(observer_ == nullptr && phase_ != Phase::kClosed, "an open, unobserved connection");
  observer_ = &new_observer;
}

void SocketConnection::Enter(Phase phase) {
  phase_ = phase;
  phase_began_ = BootNow();
}

std::optional<BootTime> SocketConnection::idle_since() const {
  const bool is_idle = phase_ == Phase::kHandshake || phase_ == Phase::kIdle;
  return is_idle ? std::optional(phase_began_) : std::nullopt;
}

BootTime SocketConnection::Deadline() const {
  const ServerOptions& options = server_.options;
  if (timeouts_disabled_ && phase_ != Phase::kLingering && !server_.stopping_since.has_value()) {
    return BootTime::max();
  }
  switch (phase_) {
    case Phase::kIdle:
      return phase_began_ + options.idle_timeout;
    case Phase::kHandshake:
    case Phase::kReceiving:
      return std::min(phase_began_ + options.receive_timeout,
                      server_.stopping_since.has_value()
                          ? *server_.stopping_since + options.receive_timeout_when_stopping
                          : BootTime::max());
    case Phase::kSending:
      return phase_began_ + options.send_timeout;
    case Phase::kLingering:
      return phase_began_ + options.linger_timeout;
    case Phase::kServing:
    case Phase::kStreaming:
    case Phase::kClosed:
      break;
  }
  return BootTime::max();
}

void SocketConnection::CheckTimeouts(BootTime now) {
  if (phase_ == Phase::kClosed) {
    return;
  }
  const bool may_finish_request = server_.options.auth_waits_for_body &&
                                  phase_ == Phase::kReceiving && phase_began_ <= authenticate_by_;
  if (now > authenticate_by_ && !may_finish_request) {
    server_.limiter.RecordTimeout("authentication");
    Close();
  } else if (now > Deadline()) {
    if (phase_ != Phase::kIdle && phase_ != Phase::kLingering) {
      server_.limiter.RecordTimeout(phase_ == Phase::kSending ? "the client to read" : "a request");
    }
    Close();
  } else if (phase_ == Phase::kStreaming && now - phase_began_ > server_.options.stream_idle_time) {
    observer_->OnStreamIdle();
  } else if (phase_ == Phase::kServing && observer_ != nullptr && !is_reading_ &&
             IsBroken(socket_)) {
    Close();
  }
}

void SocketConnection::Read() {
  if (phase_ == Phase::kClosed || std::exchange(is_reading_, true)) {
    return;
  }
  const asio::mutable_buffer space(input_.get() + input_size_, input_capacity_ - input_size_);
  auto on_read = [self = shared_from_this()](const error_code& error, std::size_t bytes) {
    self->OnRead(error, bytes);
  };
  if (tls_ != nullptr) {
    return tls_->async_read_some(space, std::move(on_read));
  }
  socket_.async_read_some(space, std::move(on_read));
}

void SocketConnection::OnRead(const error_code& error, std::size_t bytes) {
  is_reading_ = false;
  if (phase_ == Phase::kClosed) {
    return;
  }
  if (error) {
    // A client may shut down its sending side after its last request, and still read the response.
    // Only a long poll reads while it is served, but it may have ended by now.
    const bool responds_soon =
        phase_ == Phase::kServing ? !observer_->IsLongPoll() : phase_ == Phase::kSending;
    input_ended_ = error == asio::error::eof;
    if (!input_ended_ || !responds_soon || is_stream_) {
      Close();
    }
    return;
  }
  if (phase_ == Phase::kLingering) {
    lingered_bytes_ += bytes;
    return lingered_bytes_ > server_.options.max_linger_bytes ? Close() : Read();
  }
  if (is_stream_) {
    return Read();  // No request can follow a stream, so the input is discarded.
  }
  input_size_ += bytes;
  if (phase_ == Phase::kIdle || phase_ == Phase::kReceiving) {
    Parse();
  }
}

void SocketConnection::Parse() {
  using State = RequestReader::State;
  HF_CHECK(!is_reading_, "no read is pending while the input is moved");
  std::size_t parsed = 0;
  for (std::size_t used = 1; used > 0 && parsed < input_size_ && reader_.state() < State::kDone;) {
    used = reader_.Read({input_.get() + parsed, input_size_ - parsed});
    parsed += used;
  }
  input_size_ -= parsed;
  std::memmove(input_.get(), input_.get() + parsed, input_size_);
  switch (reader_.state()) {
    case State::kDone:
      request_ = reader_.Take(std::move(request_));
      request_.peer_address = peer_address_;
      is_head_ = request_.method == "HEAD";
      if (is_head_) {
        request_.method = "GET";
      }
      Enter(Phase::kServing);
      server_.handler->OnRequest(shared_from_this());
      // This read notices a client that leaves a long poll. If the next request is already here,
      // reading waits for the response, so that the client cannot fill the buffer.
      if (observer_ != nullptr && phase_ == Phase::kServing && input_size_ == 0 &&
          observer_->IsLongPoll()) {
        Read();
      }
      return;
    case State::kMalformed:
      return Reject(400, reader_.ParseError());
    case State::kHeadTooLarge:
      return Reject(431, reader_.ParseError());
    case State::kBodyTooLarge:
      return Reject(413, reader_.ParseError());
    case State::kEmpty:
    case State::kInHead:
    case State::kInBody:
      break;
  }
  if (input_size_ == input_capacity_) {
    return Reject(400, InvalidArgument("request", "HTTP/1.1", "a chunk's header is too long"));
  }
  if (phase_ != Phase::kReceiving) {  // The receive timeout covers the whole request.
    Enter(Phase::kReceiving);
  }
  if (reader_.TakeExpectContinue()) {
    output_ = {"HTTP/1.1 100 Continue\r\n\r\n", ""};
    return Write(&SocketConnection::Read);
  }
  Read();
}

void SocketConnection::Reject(int status, const Error& error) {
  request_ = {};
  is_head_ = false;
  rejected_ = true;
  Enter(Phase::kServing);
  HttpResponse response = server_.handler->UnreadableRequest(status, error, reader_.target());
  response.close = true;
  Respond(std::move(response));
}

void SocketConnection::Respond(HttpResponse&& response) {
  if (phase_ == Phase::kClosed) {
    return;
  }
  HF_CHECK(phase_ == Phase::kServing, "a request gets one response");
  response.close = response.close || !request_.keep_alive || input_ended_ || is_draining_ ||
                   server_.stopping_since.has_value();
  close_after_output_ = response.close;
  output_[0] = SerializeHead(response, server_.date);
  output_[1] = is_head_ ? std::string() : std::move(response.body);
  Enter(Phase::kSending);
  Write(&SocketConnection::OnSent);
}

void SocketConnection::BeginStream(HttpResponse&& response) {
  if (phase_ == Phase::kClosed) {
    return;
  }
  HF_CHECK(phase_ == Phase::kServing, "a request gets one response");
  HF_CHECK(observer_ != nullptr, "a stream has an observer");
  is_stream_ = true;
  input_size_ = 0;
  output_[0] = SerializeHead(response, server_.date, Framing::kUntilClose);
  output_[1] = is_head_ ? std::string() : std::move(response.body);
  close_after_output_ = is_head_;
  Enter(Phase::kSending);
  Write(&SocketConnection::OnSent);
}

void SocketConnection::SendPiece(std::string&& piece, bool last) {
  if (phase_ == Phase::kClosed) {
    return;
  }
  HF_CHECK(phase_ == Phase::kStreaming, "the previous piece of the stream has been sent");
  close_after_output_ = last;
  output_ = {"", std::move(piece)};
  Enter(Phase::kSending);
  Write(&SocketConnection::OnSent);
}

void SocketConnection::Write(void (SocketConnection::*on_written)()) {
  const std::array<asio::const_buffer, 2> parts = {asio::buffer(output_[0]),
                                                   asio::buffer(output_[1])};
  auto on_completion = [self = shared_from_this(), on_written](const error_code& failure,
                                                               std::size_t /*bytes*/) {
    failure || self->phase_ == Phase::kClosed ? self->Close() : (self.get()->*on_written)();
  };
  if (tls_ != nullptr) {
    return asio::async_write(*tls_, parts, std::move(on_completion));
  }
  // Most responses fit into the socket's buffer, and need no asynchronous operation.
  error_code error;
  const std::size_t sent = socket_.write_some(parts, error);
  if (error && error != asio::error::would_block) {
    return Close();
  }
  if (sent == asio::buffer_size(parts)) {
    return (this->*on_written)();
  }
  const std::size_t of_head = std::min(sent, parts[0].size());
  const std::array<asio::const_buffer, 2> rest = {parts[0] + of_head, parts[1] + (sent - of_head)};
  asio::async_write(socket_, rest, std::move(on_completion));
}

void SocketConnection::OnSent() {
  std::string().swap(output_[1]);  // An idle connection must not keep a large body.
  if (close_after_output_) {
    return Finish();
  }
  // Posting keeps the handler from being re-entered. It also saves a read that would find nothing:
  // a client that sends its next request at once has usually done so by then.
  asio::post(socket_.get_executor(), [self = shared_from_this()] { self->Continue(); });
}

void SocketConnection::Continue() {
  if (phase_ == Phase::kClosed || input_ended_) {
    return Close();
  }
  if (is_stream_) {
    Enter(Phase::kStreaming);
    Read();
    return observer_->OnPieceSent();
  }
  if (observer_ != nullptr && phase_ == Phase::kSending) {
    observer_->OnResponseSent();
  }
  if (server_.stopping_since.has_value()) {
    return input_size_ > 0 ? Finish() : Close();
  }
  if (input_size_ > 0) {
    return Parse();
  }
  Enter(Phase::kIdle);
  Read();
}

void SocketConnection::Finish() {
  const bool may_get_input = server_.options.always_linger || rejected_ || input_size_ > 0;
  if (input_ended_ || !may_get_input) {
    return Close();
  }
  error_code ignored;
  socket_.shutdown(tcp::socket::shutdown_send, ignored);
  Enter(Phase::kLingering);
  input_size_ = 0;
  Read();
}

}  // namespace

std::shared_ptr<Connection> MakeConnection(ServerState& server, tcp::socket&& socket, Origin origin,
                                           asio::ssl::context* tls_context) {
  return std::make_shared<SocketConnection>(server, std::move(socket), origin, tls_context);
}

}  // namespace holdfast::http
