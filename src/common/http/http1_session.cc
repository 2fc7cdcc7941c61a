// The state machine of an HTTP/1 connection. It reads a request, passes it to the handler, sends
// the response and starts over.
#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "common/base/check.h"
#include "common/http/connection.h"

namespace holdfast::http {
namespace {

class Http1Session final : public Session, public Exchange {
 public:
  explicit Http1Session(Connection& connection)
      : connection_(connection),
        server_(connection.server()),
        reader_(server_.options.max_head_bytes, server_.options.max_body_bytes) {}

  void OnInput() override;
  void OnReadFailed(bool is_end_of_input) override;
  void OnWritten() override;
  // Goes on to the next request, or to the next piece of the stream.
  void OnResumed() override;
  void OnClosed() override;
  void Flush() override { Write(); }
  void Drain() override { is_draining_ = true; }
  void CheckTimeouts(BootTime now) override;
  std::size_t MemoryBytes() const override {
    return reader_.partial().MemoryBytes() + request_.MemoryBytes() + output_[0].capacity() +
           output_[1].capacity();
  }
  std::optional<BootTime> receiving_since() const override { return Since(Phase::kReceiving); }
  std::optional<BootTime> idle_since() const override { return Since(Phase::kIdle); }

  HttpRequest& request() override { return request_; }
  const ClientInfo& client() const override { return *connection_.client(); }
  void MarkAuthenticated() override { connection_.MarkAuthenticated(); }
  void MarkHealthCheck() override { connection_.MarkHealthCheck(); }
  void DisableTimeouts() override { connection_.DisableTimeouts(); }
  Status AdmitLongRequest() override;
  void SetObserver(ExchangeObserver& new_observer) override;
  ExchangeObserver* observer() const override { return observer_; }
  void Respond(HttpResponse&& response) override;
  void BeginStream(HttpResponse&& response) override;
  void SendPiece(std::string&& piece, bool last) override;
  void Drop() override { connection_.Close(); }

 private:
  enum class Phase {
    kIdle,       // No byte of the next request has arrived.
    kReceiving,  // A part of a request has arrived.
    kServing,    // The handler has the request.
    kSending,    // A response or a piece of a stream is being written.
    kStreaming,  // A stream waits for its next piece.
    kClosed,
  };

  void Enter(Phase phase);
  std::optional<BootTime> Since(Phase phase) const {
    return phase_ == phase ? std::optional(phase_began_) : std::nullopt;
  }
  // The end of the time that the current phase may take.
  BootTime Deadline() const;

  // Parses the buffered input, and then dispatches a request, rejects it, or reads on.
  void Parse();
  // Passes the request of the reader to the handler.
  void Dispatch();
  void Reject(int status, const Error& error);

  // Writes `output_` and then calls OnWritten, possibly before it returns.
  void Write();
  // Ends the connection after its last response.
  void Finish();

  Connection& connection_;
  ServerState& server_;
  ExchangeObserver* observer_ = nullptr;

  Phase phase_ = Phase::kIdle;
  BootTime phase_began_ = server_.clock.Now();

  // The client has shut down its sending side.
  bool input_ended_ = false;
  RequestReader reader_;
  HttpRequest request_;
  bool is_body_admitted_ = false;  // The head of the request in the reader has been checked.
  bool is_head_ = false;
  bool is_draining_ = false;

  // The head and the body, which are written together without being joined.
  std::array<std::string, 2> output_;
  bool close_after_output_ = false;
  bool is_stream_ = false;
  // The request was rejected before its end, so the client may still be sending it.
  bool rejected_ = false;
};

Status Http1Session::AdmitLongRequest() {
  Status admitted = connection_.AdmitLongRequest();
  is_draining_ = is_draining_ || !admitted.ok();
  return admitted;
}

void Http1Session::OnClosed() {
  Enter(Phase::kClosed);
  if (observer_ != nullptr) {
    std::exchange(observer_, nullptr)->OnClosed();
  }
}

void Http1Session::SetObserver(ExchangeObserver& new_observer) {
  HF_CHECK(observer_ == nullptr && phase_ != Phase::kClosed, "an open, unobserved connection");
  observer_ = &new_observer;
}

void Http1Session::Enter(Phase phase) {
  phase_ = phase;
  phase_began_ = server_.clock.Now();
}

BootTime Http1Session::Deadline() const {
  const ServerOptions& options = server_.options;
  if (!connection_.has_timeouts()) {
    return BootTime::max();
  }
  switch (phase_) {
    case Phase::kReceiving:
      return std::min(phase_began_ + options.receive_timeout,
                      server_.stopping_since.has_value()
                          ? *server_.stopping_since + options.receive_timeout_when_stopping
                          : BootTime::max());
    case Phase::kSending:
      return phase_began_ + options.send_timeout;
    case Phase::kIdle:
    case Phase::kServing:
    case Phase::kStreaming:
    case Phase::kClosed:
      break;
  }
  return BootTime::max();
}

void Http1Session::CheckTimeouts(BootTime now) {
  if (phase_ == Phase::kIdle ? connection_.IsIdleTooLong(now - phase_began_) : now > Deadline()) {
    if (phase_ != Phase::kIdle) {
      connection_.RecordTimeout(phase_ == Phase::kSending ? "the client to read" : "a request");
    }
    connection_.Close();
  } else if (phase_ == Phase::kStreaming && now - phase_began_ > server_.options.stream_idle_time) {
    observer_->OnStreamIdle();
  } else if (phase_ == Phase::kServing && observer_ != nullptr && !connection_.is_reading() &&
             connection_.transport().IsBroken()) {
    connection_.Close();
  }
}

void Http1Session::OnReadFailed(bool is_end_of_input) {
  // A client may shut down its sending side after its last request, and still read the response.
  // Only a long poll reads while it is served, but it may have ended by now.
  const bool responds_soon =
      phase_ == Phase::kServing ? !observer_->IsLongPoll() : phase_ == Phase::kSending;
  input_ended_ = is_end_of_input;
  if (!input_ended_ || !responds_soon || is_stream_) {
    connection_.Close();
  }
}

void Http1Session::OnInput() {
  if (is_stream_) {
    connection_.Consume(connection_.input().size());  // No request can follow a stream.
    return connection_.Read();
  }
  if (phase_ == Phase::kIdle || phase_ == Phase::kReceiving) {
    Parse();
  }
}

void Http1Session::Parse() {
  using State = RequestReader::State;
  const std::string_view input = connection_.input();
  std::size_t parsed = 0;
  for (std::size_t used = 1; used > 0 && parsed < input.size() && reader_.state() < State::kDone;) {
    used = reader_.Read(input.substr(parsed));
    parsed += used;
  }
  connection_.Consume(parsed);
  switch (reader_.state()) {
    case State::kDone:
      connection_.RecordHead();
      return Dispatch();
    case State::kMalformed:
      return Reject(400, reader_.ParseError());
    case State::kHeadTooLarge:
      return Reject(431, reader_.ParseError());
    case State::kBodyTooLarge:
      return Reject(413, reader_.ParseError());
    case State::kInBody:
      if (!std::exchange(is_body_admitted_, true) && !connection_.AdmitBody(reader_.partial())) {
        rejected_ = true;
        return Dispatch();
      }
      break;
    case State::kEmpty:
    case State::kInHead:
      break;
  }
  if (connection_.is_input_full()) {
    return Reject(400, InvalidArgument("request", "HTTP/1.1", "a chunk's header is too long"));
  }
  if (phase_ != Phase::kReceiving) {  // The receive timeout covers the whole request.
    Enter(Phase::kReceiving);
  }
  if (reader_.TakeExpectContinue()) {
    output_ = {"HTTP/1.1 100 Continue\r\n\r\n", ""};
    return Write();
  }
  connection_.Read();
}

void Http1Session::Dispatch() {
  is_body_admitted_ = false;
  request_ = reader_.Take(std::move(request_));
  request_.peer_address = client().address;
  is_head_ = request_.method == "HEAD";
  if (is_head_) {
    request_.method = "GET";
  }
  Enter(Phase::kServing);
  server_.handler->OnRequest({connection_.shared_from_this(), this});
  // This read notices a client that leaves a long poll. If the next request is already here,
  // reading waits for the response, so that the client cannot fill the buffer.
  if (observer_ != nullptr && phase_ == Phase::kServing && connection_.input().empty() &&
      observer_->IsLongPoll()) {
    connection_.Read();
  }
}

void Http1Session::Reject(int status, const Error& error) {
  request_ = {};
  is_head_ = false;
  rejected_ = true;
  Enter(Phase::kServing);
  HttpResponse response = server_.handler->UnreadableRequest(status, error, reader_.target());
  response.close = true;
  Respond(std::move(response));
}

void Http1Session::Respond(HttpResponse&& response) {
  if (phase_ == Phase::kClosed) {
    return;
  }
  HF_CHECK(phase_ == Phase::kServing, "a request gets one response");
  connection_.EndReservation();
  response.close = response.close || !request_.keep_alive || input_ended_ || is_draining_ ||
                   server_.stopping_since.has_value();
  close_after_output_ = response.close;
  output_[0] = SerializeHead(response, server_.date);
  output_[1] = is_head_ ? std::string() : std::move(response.body);
  Enter(Phase::kSending);
  // The last response of a connection does not wait, because a flush must not close it.
  server_.options.collects_responses && !close_after_output_ ? connection_.FlushLater() : Write();
}

void Http1Session::BeginStream(HttpResponse&& response) {
  if (phase_ == Phase::kClosed) {
    return;
  }
  HF_CHECK(phase_ == Phase::kServing, "a request gets one response");
  HF_CHECK(observer_ != nullptr, "a stream has an observer");
  is_stream_ = true;
  connection_.Consume(connection_.input().size());
  output_[0] = SerializeHead(response, server_.date, Framing::kUntilClose);
  output_[1] = is_head_ ? std::string() : std::move(response.body);
  close_after_output_ = is_head_;
  Enter(Phase::kSending);
  Write();
}

void Http1Session::SendPiece(std::string&& piece, bool last) {
  if (phase_ == Phase::kClosed) {
    return;
  }
  HF_CHECK(phase_ == Phase::kStreaming, "the previous piece of the stream has been sent");
  close_after_output_ = last;
  output_ = {"", std::move(piece)};
  Enter(Phase::kSending);
  Write();
}

void Http1Session::Write() {
  if (connection_.transport().Write(output_[0], output_[1], connection_)) {
    return OnWritten();
  }
  connection_.ReportMemory();
}

void Http1Session::OnWritten() {
  if (phase_ == Phase::kReceiving) {
    return connection_.Read();  // That was "100 Continue".
  }
  std::string().swap(output_[1]);  // An idle connection must not keep a large body.
  if (close_after_output_) {
    return Finish();
  }
  // Posting keeps the handler from being re-entered. It also saves a read that would find nothing:
  // a client that sends its next request at once has usually done so by then.
  connection_.transport().ResumeLater(connection_.shared_from_this());
}

void Http1Session::OnResumed() {
  if (input_ended_) {
    return connection_.Close();
  }
  if (is_stream_) {
    Enter(Phase::kStreaming);
    connection_.Read();
    return observer_->OnPieceSent();
  }
  if (observer_ != nullptr) {
    observer_->OnResponseSent();
  }
  if (server_.stopping_since.has_value()) {
    return !connection_.input().empty() ? Finish() : connection_.Close();
  }
  if (!connection_.input().empty()) {
    return Parse();
  }
  Enter(Phase::kIdle);
  connection_.Read();
}

void Http1Session::Finish() {
  // A connection from the reserve must make room for the next one at once.
  const bool lingers_anyway = server_.options.always_linger && !connection_.is_reserved();
  const bool may_get_input = lingers_anyway || rejected_ || !connection_.input().empty();
  input_ended_ || !may_get_input ? connection_.Close() : connection_.Linger();
}

}  // namespace

std::unique_ptr<Session> MakeHttp1Session(Connection& connection) {
  return std::make_unique<Http1Session>(connection);
}

}  // namespace holdfast::http
