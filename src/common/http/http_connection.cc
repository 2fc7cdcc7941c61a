#include "common/http/http_connection.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>
#include <iterator>
#include <limits>
#include <utility>

#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/http/status.hpp>
#include <fmt/format.h>

namespace holdfast::httpd {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

// In ticks. SDKs keep connections in a pool and notice when one has ended.
constexpr std::uint64_t kIdleTicks = 300;
constexpr std::uint64_t kTransferTicks = 60;  // for a whole request or answer
constexpr std::uint64_t kLingerTicks = 5;
constexpr std::uint64_t kAuthenticationTicks = net::kAuthenticationTimeout / Seconds(1);
constexpr std::uint64_t kNever = std::numeric_limits<std::uint64_t>::max();

class TcpConnection final : public Connection, public std::enable_shared_from_this<TcpConnection> {
 public:
  TcpConnection(ConnectionHost& host, TcpSocket&& socket, bool from_this_machine,
                asio::ssl::context* tls)
      : host_(host),
        socket_(std::move(socket)),
        tls_(tls == nullptr ? nullptr : std::make_unique<TlsStream>(socket_, *tls)),
        from_this_machine_(from_this_machine),
        authenticate_by_(
            host.handler().requires_authentication() ? host.tick() + kAuthenticationTicks : kNever),
        reader_(host.handler().body_max()) {
    error_code ignored;
    socket_.set_option(tcp::no_delay(true), ignored);
    socket_.non_blocking(true, ignored);
  }

  void Start() override;
  void Close() override;
  bool is_idle() const override { return phase_ == Phase::kIdle; }
  std::uint64_t deadline() const override;
  const char* waiting_for() const override;

  HttpRequest& request() override { return request_; }
  bool from_this_machine() const override { return from_this_machine_; }
  const ssl_st* tls() override { return tls_ == nullptr ? nullptr : tls_->native_handle(); }
  void MarkAuthenticated() override { authenticate_by_ = kNever; }
  void Answer(HttpAnswer&& answer) override;
  void Drop() override { Close(); }

 private:
  using TlsStream = asio::ssl::stream<TcpSocket&>;
  enum class Phase { kIdle, kReceiving, kServing, kSending, kLingering, kClosed };
  // Holds any head.
  static constexpr std::size_t kInputBytes = 2 * RequestReader::kHeadMax;

  void Enter(Phase phase);
  void Read();
  void Parse();
  void Refuse(int status);
  void Send(void (TcpConnection::*then)());
  void OnSent();
  void Linger();
  void Drain();

  ConnectionHost& host_;
  TcpSocket socket_;
  const std::unique_ptr<TlsStream> tls_;  // around the socket; null: plain text
  const bool from_this_machine_;
  Phase phase_ = Phase::kIdle;
  std::uint64_t deadline_ = 0;
  std::uint64_t authenticate_by_;

  std::unique_ptr<char[]> input_{new char[kInputBytes]};  // not touched before it is used
  std::size_t begin_ = 0;                                 // of what is not parsed yet
  std::size_t end_ = 0;
  RequestReader reader_;
  HttpRequest request_;

  std::array<std::string, 2> output_;  // head and body
  bool close_ = false;                 // behind the output
  bool refused_ = false;               // the client may still be sending
};

void TcpConnection::Start() {
  if (tls_ == nullptr) {
    return Read();
  }
  Enter(Phase::kIdle);
  tls_->async_handshake(asio::ssl::stream_base::server,
                        [self = shared_from_this()](const error_code& error) {
                          error ? self->Close() : self->Read();
                        });
}

std::uint64_t TcpConnection::deadline() const {
  // A signature covers the body, so a request that began in time may take its full time.
  const bool began_in_time =
      phase_ == Phase::kReceiving && deadline_ - kTransferTicks <= authenticate_by_;
  return began_in_time ? deadline_ : std::min(deadline_, authenticate_by_);
}

const char* TcpConnection::waiting_for() const {
  if (deadline() < deadline_) {
    return "authentication";
  }
  if (phase_ == Phase::kReceiving) {
    return "a request";
  }
  return phase_ == Phase::kSending ? "the client to read" : nullptr;
}

void TcpConnection::Close() {
  if (phase_ != Phase::kClosed) {
    Enter(Phase::kClosed);
    error_code ignored;
    socket_.close(ignored);
    host_.OnClosed(shared_from_this());
  }
}

void TcpConnection::Enter(Phase phase) {
  if (phase == phase_ && phase == Phase::kReceiving) {
    return;  // the time is for the whole request
  }
  phase_ = phase;
  switch (phase) {
    case Phase::kIdle:
      deadline_ = host_.tick() + kIdleTicks;
      break;
    case Phase::kReceiving:
    case Phase::kSending:
      deadline_ = host_.tick() + kTransferTicks;
      break;
    case Phase::kLingering:
      deadline_ = host_.tick() + kLingerTicks;
      break;
    case Phase::kServing:
    case Phase::kClosed:
      deadline_ = kNever;
      break;
  }
}

void TcpConnection::Read() {
  if (phase_ == Phase::kClosed) {
    return;
  }
  if (end_ == kInputBytes) {
    return Refuse(400);  // something that has to end within that, and does not
  }
  Enter(reader_.state() == RequestReader::State::kEmpty && end_ == 0 ? Phase::kIdle
                                                                     : Phase::kReceiving);
  const asio::mutable_buffer room(input_.get() + end_, kInputBytes - end_);
  auto then = [self = shared_from_this()](const error_code& error, std::size_t bytes) {
    if (error) {
      return self->Close();
    }
    self->end_ += bytes;
    self->Parse();
  };
  if (tls_ != nullptr) {
    return tls_->async_read_some(room, std::move(then));
  }
  socket_.async_read_some(room, std::move(then));
}

void TcpConnection::Parse() {
  using State = RequestReader::State;
  if (phase_ == Phase::kClosed) {
    return;
  }
  std::size_t used = 1;
  while (used > 0 && begin_ < end_ && reader_.state() < State::kDone) {
    used = reader_.Read({input_.get() + begin_, end_ - begin_});
    begin_ += used;
  }
  std::memmove(input_.get(), input_.get() + begin_, end_ - begin_);
  end_ -= std::exchange(begin_, 0);
  switch (reader_.state()) {
    case State::kDone:
      request_ = reader_.Take();
      Enter(Phase::kServing);
      return host_.handler().OnRequest(shared_from_this());
    case State::kBad:
      return Refuse(400);
    case State::kBodyTooBig:
      return Refuse(413);
    case State::kEmpty:
    case State::kInHead:
    case State::kInBody:
      break;
  }
  if (reader_.TakeExpectation()) {
    output_ = {"HTTP/1.1 100 Continue\r\n\r\n", ""};
    return Send(&TcpConnection::Read);
  }
  Read();
}

void TcpConnection::Refuse(int status) {
  request_ = {};
  refused_ = true;
  HttpAnswer answer = host_.handler().Refusal(status);
  answer.close = true;
  Answer(std::move(answer));
}

void TcpConnection::Answer(HttpAnswer&& answer) {
  if (phase_ == Phase::kClosed) {
    return;
  }
  close_ = answer.close || !request_.keep_alive || host_.stopping();
  output_[0] = HeadOf(answer, host_.date(), close_);
  output_[1] = request_.method == "HEAD" ? std::string() : std::move(answer.body);
  Enter(Phase::kSending);
  Send(&TcpConnection::OnSent);
}

void TcpConnection::Send(void (TcpConnection::*then)()) {
  const std::array<asio::const_buffer, 2> parts = {asio::buffer(output_[0]),
                                                   asio::buffer(output_[1])};
  auto later = [self = shared_from_this(), then](const error_code& failed, std::size_t /*bytes*/) {
    failed ? self->Close() : (self.get()->*then)();
  };
  if (tls_ != nullptr) {
    return asio::async_write(*tls_, parts, std::move(later));
  }
  error_code error;
  const std::size_t sent = socket_.write_some(parts, error);
  if (error && error != asio::error::would_block) {
    return Close();
  }
  if (sent == asio::buffer_size(parts)) {
    return (this->*then)();
  }
  const std::size_t of_head = std::min(sent, parts[0].size());
  const std::array<asio::const_buffer, 2> rest = {parts[0] + of_head, parts[1] + (sent - of_head)};
  asio::async_write(socket_, rest, std::move(later));
}

void TcpConnection::OnSent() {
  if (close_) {
    return refused_ || end_ > 0 ? Linger() : Close();
  }
  // In the next turn: another request may have come behind the first, and a client that sends the
  // next one as soon as it has this answer has done so by then, so that the read is not in vain.
  asio::post(socket_.get_executor(),
             [self = shared_from_this()] { self->end_ == 0 ? self->Read() : self->Parse(); });
}

// A socket that is closed with bytes of the client unread takes the answer back.
void TcpConnection::Linger() {
  error_code ignored;
  socket_.shutdown(tcp::socket::shutdown_send, ignored);
  Enter(Phase::kLingering);
  Drain();
}

void TcpConnection::Drain() {
  socket_.async_read_some(asio::buffer(input_.get(), kInputBytes),
                          [self = shared_from_this()](const error_code& error, std::size_t) {
                            error ? self->Close() : self->Drain();
                          });
}

}  // namespace

std::string HeadOf(const HttpAnswer& answer, const std::string& date, bool close) {
  std::string head;
  head.reserve(320);
  const auto reason =
      boost::beast::http::obsolete_reason(static_cast<boost::beast::http::status>(answer.status));
  fmt::format_to(std::back_inserter(head),
                 "HTTP/1.1 {} {}\r\n{}Content-Length: {}\r\nDate: {}\r\nConnection: {}\r\n\r\n",
                 answer.status, std::string_view(reason.data(), reason.size()), answer.fields,
                 answer.body.size(), date, close ? "close" : "keep-alive");
  return head;
}

std::shared_ptr<Connection> MakeConnection(ConnectionHost& host, TcpSocket&& socket,
                                           bool from_this_machine, asio::ssl::context* tls) {
  return std::make_shared<TcpConnection>(host, std::move(socket), from_this_machine, tls);
}

}  // namespace holdfast::httpd
