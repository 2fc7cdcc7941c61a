#include "common/http/http2_stream.h"

#include <algorithm>
#include <array>

#include <nghttp2/nghttp2.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/text.h"
#include "common/http/http2_session.h"

namespace holdfast::http {

Http2Stream::Http2Stream(Http2Session& session, std::int32_t id)
    : session_(&session),
      id_(id),
      client_(session.connection().client()),
      head_(request_, session.options().max_head_bytes) {
  SetTimeout(session.options().receive_timeout);
}

// Trailers of a request are ignored.
void Http2Stream::OnField(std::string_view name, std::string_view value) {
  if (!has_head_) {
    head_.Add(name, value);
    CountInput();  // The head may never end.
  }
}

void Http2Stream::OnFrameEnd(bool is_headers, bool ends_input) {
  has_input_ended_ = ends_input;
  if (is_headers && (std::exchange(has_head_, true) ? !ends_input : head_.IsMalformed())) {
    return Reset(NGHTTP2_PROTOCOL_ERROR);
  }
  LimitInput();
  RepeatInputEvent();
}

void Http2Stream::OnData(std::string_view data) {
  unacknowledged_ += data.size();
  if (phase_ == Phase::kDetached) {
    return RequestInput();  // Some clients read no response until they have sent all of a body.
  }
  if (consumed_ >= input().size()) {
    request_.body.erase(0, std::exchange(consumed_, 0));
  }
  request_.body.append(data);
}

void Http2Stream::Consume(std::size_t bytes) {
  HF_CHECK(bytes <= input().size(), "only buffered input is consumed");
  consumed_ += bytes;
}

void Http2Stream::Retain(std::size_t bytes) {
  retained_ += bytes;
  LimitInput();
}

void Http2Stream::LimitInput() {
  CountInput();
  if (can_send() && counted_input_ > kSmallBufferBytes &&
      session_->buffers().input > kBufferedInputMax) {
    Reset(phase_ == Phase::kHead ? NGHTTP2_REFUSED_STREAM : NGHTTP2_CANCEL);
  }
}

void Http2Stream::CountInput() {
  if (session_ != nullptr) {
    const std::size_t bytes = head_.kept_bytes() + request_.body.size() + retained_;
    session_->buffers().input += bytes - std::exchange(counted_input_, bytes);
  }
}

void Http2Stream::RequestInput() {
  if (session_ != nullptr && unacknowledged_ > 0 && !has_input_ended_) {
    nghttp2_session_consume_stream(session_->ForOutput(), id_, std::exchange(unacknowledged_, 0));
  }
}

void Http2Stream::SetAwaitsRequest(bool is_awaited) {
  input_deadline_ = is_awaited && can_send() && session_->connection().has_timeouts()
                        ? session_->CheckStreamsAfter(session_->options().receive_timeout)
                        : BootTime::max();
}

void Http2Stream::RepeatInputEvent() {
  if (phase_ != Phase::kDetached) {
    has_new_input_ = true;
    session_->Schedule(*this);
  }
}

void Http2Stream::Dispatch() {
  if (phase_ == Phase::kHead) {
    OfferToHandler();
  }
  if (phase_ == Phase::kBody) {
    ReadBody();
  }
  if (phase_ == Phase::kDuplex && std::exchange(has_new_input_, false)) {
    observer_->OnInput();
  }
  if (can_send() && output_.empty() && !is_output_complete_ &&
      std::exchange(awaits_drain_, false)) {
    if (!is_duplex_) {
      SetTimeout(session_->options().stream_idle_time);
    }
    observer_->OnPieceSent();
  }
  // A stream that stays open must not keep the memory of a large message.
  if (consumed_ > kSmallBufferBytes && consumed_ >= input().size()) {
    std::string(input()).swap(request_.body);
    consumed_ = 0;
    CountInput();
  }
  if (phase_ == Phase::kDetached && observer_ != nullptr) {
    std::exchange(observer_, nullptr)->OnClosed();
  }
}

void Http2Stream::OfferToHandler() {
  request_.peer_address = client_->address;
  const BootTime receive_by = std::exchange(deadline_, BootTime::max());
  phase_ = Phase::kDuplex;
  session_->connection().RecordHead();
  is_duplex_ = session_->handler().TakeStream(shared_from_this());
  session_->RecordRequest(is_duplex_);
  if (is_duplex_) {
    HF_CHECK(observer_ != nullptr, "a duplex stream has an observer");
    return;
  }
  phase_ = Phase::kBody;
  deadline_ = receive_by;
  is_head_request_ = request_.method == "HEAD";
  if (is_head_request_) {
    request_.method = "GET";
  }
  const std::size_t max_bytes = session_->options().max_head_bytes;
  if (head_.is_truncated() || head_.kept_bytes() > max_bytes) {
    Reject(431, HeadTooLargeError(max_bytes));
  } else if (const std::size_t max_body = session_->options().max_body_bytes;
             head_.AnnouncesMoreThan(max_body)) {
    Reject(413, BodyTooLargeError(max_body));
  } else if (!has_input_ended_ && !session_->connection().AdmitBody(request_)) {
    request_.is_body_refused = true;
    std::string().swap(request_.body);
    Serve();
    Detach();
  } else if (!has_input_ended_ && Lower(request_.Field("expect")) == "100-continue") {
    const std::array<FieldView, 1> interim = {{{":status", "100"}}};
    session_->SubmitFields(*this, Http2Session::FieldsKind::kInterim, interim);
  }
}

void Http2Stream::ReadBody() {
  if (const std::size_t max_bytes = session_->options().max_body_bytes;
      request_.body.size() > max_bytes) {
    Reject(413, BodyTooLargeError(max_bytes));
  } else if (!has_input_ended_) {
    RequestInput();
  } else if (!head_.MatchesBody()) {
    Reset(NGHTTP2_PROTOCOL_ERROR);
  } else {
    Serve();
  }
}

void Http2Stream::Serve() {
  phase_ = Phase::kServing;
  deadline_ = BootTime::max();
  session_->handler().OnRequest(shared_from_this());
}

void Http2Stream::Reject(int status, const Error& error) {
  Respond(session_->handler().UnreadableRequest(status, error, request_.target));
  Detach();
}

void Http2Stream::MarkAuthenticated() {
  is_authenticated_ = true;
  if (session_ != nullptr) {
    session_->connection().MarkAuthenticated();
  }
}

void Http2Stream::MarkHealthCheck() {
  if (session_ != nullptr) {
    session_->connection().MarkHealthCheck();
  }
}

bool Http2Stream::is_evictable() const {
  return session_ != nullptr && session_->connection().is_evictable();
}

void Http2Stream::DisableTimeouts() {
  if (session_ != nullptr) {
    session_->connection().DisableTimeouts();
  }
}

Status Http2Stream::AdmitLongRequest() {
  if (session_ == nullptr) {
    return {};
  }
  HF_RETURN_IF_ERROR(session_->connection().AdmitLongRequest());
  if (session_->open_streams() <= net::LimitWithoutReserve(session_->options().max_streams) &&
      session_->buffers().input <= net::LimitWithoutReserve(kBufferedInputMax)) {
    return {};
  }
  // After GOAWAY, a gRPC client or proxy keeps its open calls, and retries on a new connection.
  // Java's HTTP client would fail all its requests instead.
  if (is_duplex_) {
    session_->Drain();
  }
  return OverloadedError(
      "this connection has too many open requests to take another that waits; retry later");
}

void Http2Stream::SetObserver(ExchangeObserver& new_observer) {
  HF_CHECK(observer_ == nullptr && phase_ != Phase::kDetached, "an open, unobserved stream");
  observer_ = &new_observer;
}

void Http2Stream::Respond(HttpResponse&& response) {
  SendResponse(std::move(response), Framing::kContentLength);
}

void Http2Stream::BeginStream(HttpResponse&& response) {
  HF_CHECK(observer_ != nullptr || !can_send(), "a stream has an observer");
  SendResponse(std::move(response), Framing::kUntilClose);
}

// The fields are taken from the head for HTTP/1.1, so that both versions always have the same.
void Http2Stream::SendResponse(HttpResponse&& response, Framing framing) {
  if (!can_send()) {
    return;
  }
  const std::string status = std::to_string(response.status);
  const std::string head = SerializeHead(response, session_->connection().server().date, framing);
  std::vector<FieldView> fields = {{":status", status}};
  std::string_view lines = head;
  for (CutAt(lines, '\n'); !lines.starts_with('\r');) {
    std::string_view line = CutAt(lines, '\n');
    if (const std::string_view name = CutAt(line, ':'); name != "Connection") {
      fields.emplace_back(name, Trim(CutAt(line, '\r')));
    }
  }
  const bool is_whole = framing == Framing::kContentLength;
  const bool has_body = !is_head_request_ && !(is_whole && response.body.empty());
  SendHead(fields, /*last=*/!has_body);
  if (has_body) {
    SendPiece(std::move(response.body), is_whole);
  }
}

void Http2Stream::SendPiece(std::string&& piece, bool last) {
  SendData(std::move(piece));
  if (can_send()) {
    is_output_complete_ = last;
    awaits_drain_ = !last;
    SetTimeout(session_->options().send_timeout);
    if (awaits_drain_ && output_.empty()) {
      session_->Schedule(*this);
    }
  }
}

void Http2Stream::SendHead(std::span<const FieldView> fields, bool last) {
  using Kind = Http2Session::FieldsKind;
  if (can_send()) {
    HF_CHECK(!is_output_complete_, "a request gets one response");
    is_output_complete_ = last;
    session_->SubmitFields(*this, last ? Kind::kWholeResponse : Kind::kHead, fields);
  }
}

void Http2Stream::SendData(std::string&& data) {
  if (!can_send()) {
    return;
  }
  HF_CHECK(!is_output_complete_, "nothing follows the end of a response");
  std::size_t& unread = session_->buffers().output;
  if (output_.size() + data.size() > kSmallBufferBytes) {
    if (unread > (is_authenticated_ ? kUnreadOutputMax : kUnreadOutputMaxWithoutIdentity)) {
      return Drop();
    }
    awaits_drain_ = true;
  }
  unread += data.size();
  if (output_.empty()) {
    output_ = std::move(data);
  } else {
    output_ += data;
  }
  nghttp2_session_resume_data(session_->ForOutput(), id_);
}

void Http2Stream::SendTrailers(Trailers&& trailers) {
  if (can_send()) {
    HF_CHECK(!std::exchange(is_output_complete_, true), "a response ends once");
    trailers_ = std::move(trailers);
    nghttp2_session_resume_data(session_->ForOutput(), id_);
  }
}

std::ptrdiff_t Http2Stream::TakeOutput(std::span<std::uint8_t> space, std::uint32_t& flags) {
  const std::size_t size = output_.copy(reinterpret_cast<char*>(space.data()), space.size(), sent_);
  sent_ += size;
  if (sent_ < output_.size()) {
    return static_cast<std::ptrdiff_t>(size);
  }
  ReleaseOutput();
  if (is_output_complete_) {
    flags |= NGHTTP2_DATA_FLAG_EOF;
    if (!trailers_.empty()) {
      flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
      session_->SubmitFields(*this, Http2Session::FieldsKind::kTrailers,
                             std::vector<FieldView>(trailers_.begin(), trailers_.end()));
    }
  } else if (size == 0) {
    return NGHTTP2_ERR_DEFERRED;
  } else if (awaits_drain_) {
    session_->Schedule(*this);
  }
  return static_cast<std::ptrdiff_t>(size);
}

void Http2Stream::ReleaseOutput() {
  session_->buffers().output -= output_.size();
  std::string().swap(output_);
  sent_ = 0;
}

// gRPC asks for this reset. Some HTTP clients would drop the response, so theirs waits a moment.
void Http2Stream::OnOutputEnded() {
  has_output_ended_ = true;
  if (is_duplex_ && !has_input_ended_) {
    Reset(NGHTTP2_NO_ERROR);
  }
}

BootTime Http2Stream::SetTimeout(Duration timeout) {
  HF_CHECK(session_ != nullptr, "only an open stream has a timeout");
  deadline_ = session_->CheckStreamsAfter(timeout);
  return deadline_;
}

void Http2Stream::OnTimeout() {
  if (input_deadline_ < deadline_) {
    session_->connection().RecordTimeout("a request");
    return Reset(NGHTTP2_REFUSED_STREAM);
  }
  deadline_ = BootTime::max();
  if (phase_ == Phase::kDetached) {
    Reset(has_output_ended_ ? NGHTTP2_NO_ERROR : NGHTTP2_CANCEL);
  } else if (phase_ == Phase::kDuplex) {
    observer_->OnDeadline();
  } else if (phase_ == Phase::kServing && output_.empty() && !is_output_complete_) {
    SetTimeout(session_->options().stream_idle_time);
    observer_->OnStreamIdle();
  } else if (Connection& connection = session_->connection(); connection.has_timeouts()) {
    connection.RecordTimeout(phase_ == Phase::kServing ? "the client to read" : "a request");
    Drop();
  }
}

void Http2Stream::Drop() {
  Reset(NGHTTP2_CANCEL);
}

void Http2Stream::Reset(std::uint32_t code) {
  if (session_ != nullptr) {
    nghttp2_submit_rst_stream(session_->ForOutput(), NGHTTP2_FLAG_NONE, id_, code);
    ReleaseOutput();
    is_output_complete_ = false;  // A truncated response must not look complete.
    Detach();
  }
}

void Http2Stream::Detach() {
  input_deadline_ = BootTime::max();
  if (std::exchange(phase_, Phase::kDetached) != Phase::kDetached) {
    SetTimeout(session_->options().linger_timeout);
    session_->Schedule(*this);
  }
}

void Http2Stream::OnClosed() {
  phase_ = Phase::kDetached;
  ReleaseOutput();
  session_->buffers().input -= counted_input_;
  if (observer_ != nullptr) {
    session_->Schedule(*this);
  }
  session_ = nullptr;
}

}  // namespace holdfast::http
