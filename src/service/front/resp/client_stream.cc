// Moves the bytes of one RESP connection between its socket, its parser and its handler.
#include "service/front/resp/client_stream.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include <sys/socket.h>

#include "service/front/resp/resp_writer.h"
#include "service/front/resp/tls_problems.h"

namespace holdfast::resp {
namespace {

constexpr std::size_t kInitialInputBytes = std::size_t{4} << 10U;
constexpr std::size_t kReadAheadBytes = std::size_t{16} << 10U;
// This estimates the memory of a stream and its handler, without their buffers.
constexpr std::size_t kStreamBytes = std::size_t{4} << 10U;

// An idle connection must not keep the memory of a large reply.
void ClearAndShrink(std::string& buffer) {
  constexpr std::size_t kKeptBytesMax = std::size_t{128} << 10U;
  buffer.clear();
  if (buffer.capacity() > kKeptBytesMax) {
    buffer.shrink_to_fit();
  }
}

}  // namespace

ClientStream::ClientStream(Handler& handler, const Options& options, Poller& poller,
                           TimeoutMonitor& timeouts, int descriptor, rpc::Completion& released)
    : handler_(handler),
      options_(options),
      poller_(poller),
      timeouts_(timeouts),
      released_(released),
      input_(kInitialInputBytes, '\0'),
      eviction_(timeouts.limiter().Track(descriptor, kStreamBytes)),
      socket_(poller, descriptor, closed_event_) {
  if (!options.read_ahead) {
    socket_.StayOpenAtEndOfInput();
  }
}

void ClientStream::Start(std::unique_ptr<tls::ServerSession> tls) {
  tls_ = std::move(tls);
  tls_bytes_ = tls_ != nullptr ? net::kTlsUnusedSessionBytes : 0;
  SetWaiting(waits_.handshake, tls_ != nullptr);
  Read();
}

void ClientStream::SetAwaitsAuthentication(bool is_waiting) {
  if (!is_waiting && waits_.authentication.has_value()) {
    eviction_.reset();
  }
  SetWaiting(waits_.authentication, is_waiting);
}

void ClientStream::ReportMemory() {
  if (eviction_ != nullptr) {
    const std::size_t encrypted = tls_ != nullptr ? tls_->outgoing().capacity() : 0;
    eviction_->SetBytes(kStreamBytes + tls_bytes_ + encrypted + input_.capacity() +
                        output_.capacity() + sending_.capacity());
  }
}

void ClientStream::Read() {
  // A stalled stream keeps reading for a while, to notice if its client disconnects.
  if (reading_ || !CanAcceptCommands() || MustSendOutputFirst() ||
      (stalled_ && input_end_ - input_begin_ > kReadAheadBytes)) {
    return;
  }
  if (input_begin_ > 0) {
    std::memmove(input_.data(), input_.data() + input_begin_, input_end_ - input_begin_);
    input_end_ -= input_begin_;
    input_begin_ = 0;
  }
  if (input_.size() - input_end_ < kInitialInputBytes / 2) {
    input_.resize(std::min(input_.size() + std::max(input_.size(), kReadAheadBytes),
                           RespParser::kCommandBytesMax + kReadAheadBytes));
  }
  ReportMemory();
  reading_ = true;
  socket_.Read(std::span(input_).subspan(input_end_), read_event_);
}

void ClientStream::OnRead(bool ok) {
  reading_ = false;
  const bool was_deferred = std::exchange(is_read_deferred_, false);
  const bool input_has_ended = socket_.received() == 0;
  if (!ok || closed_ || (input_has_ended && waits_.closing.has_value()) || is_evicted()) {
    Close();
    std::string().swap(input_);  // The stream may live until the end of a long turn.
    return ReleaseIfDone();
  }
  if (waits_.closing.has_value()) {
    return Linger();
  }
  if (input_has_ended) {
    return HandleEndOfInput();
  }
  if (tls_ != nullptr && !has_answered_hello_ && !was_deferred) {
    reading_ = is_read_deferred_ = true;
    return poller_.Defer(read_event_);
  }
  if (!(tls_ == nullptr ? ReceivePlain() : ReceiveTls())) {
    return RejectClient();
  }
  handler_.OnInput();
  ExecuteCommands();
  if (tls_ != nullptr && tls_->state() != tls::ServerSession::State::kOpen &&
      tls_->is_established()) {
    return HandleEndOfInput();
  }
  Read();
  handler_.ScheduleFlush();
}

bool ClientStream::ReceivePlain() {
  input_end_ += socket_.received();
  // The parser would take a handshake for an inline command, and wait for the end of its line.
  if (std::exchange(received_any_, true) || !tls::StartsHandshake({input_.data(), input_end_})) {
    return true;
  }
  LogTlsClientOnPlainPort(PeerAddress());
  RejectInput("this port does not use TLS");
  return false;
}

bool ClientStream::ReceiveTls() {
  const bool was_established = tls_->is_established();
  input_end_ += tls_->Decrypt(input_, input_end_, socket_.received());
  if (tls_->state() == tls::ServerSession::State::kNotTls) {
    LogPlainClientOnTlsPort(PeerAddress());
    RespWriter(tls_->outgoing(), 2)
        .Error("ERR", "this port requires TLS: connect with rediss:// or redis-cli --tls");
    return false;
  }
  if (tls_->state() == tls::ServerSession::State::kFailed) {
    LogTlsFailure(PeerAddress(), tls_->error());
  }
  if (was_established) {
    return true;
  }
  // A step of a handshake takes as long as hundreds of commands.
  poller_.EndRunEarly();
  // A step without a response has ended in the middle of a message.
  tls_bytes_ = tls_->outgoing().empty() ? net::kTlsPartialMessageBytes : net::kTlsHandshakeBytes;
  has_answered_hello_ = has_answered_hello_ || !tls_->outgoing().empty();
  if (tls_->is_established()) {
    tls_bytes_ = net::kTlsSessionBytes;
    waits_.handshake.reset();
    handler_.OnTlsEstablished(*tls_);
    return true;
  }
  return tls_->state() == tls::ServerSession::State::kHandshake;
}

void ClientStream::RejectClient() {
  rejected_ = true;
  closing_ = true;
  handler_.ScheduleFlush();
}

// The client has closed its side of the socket, or its TLS session has ended.
void ClientStream::HandleEndOfInput() {
  if (options_.read_ahead) {
    Close();
    return;
  }
  closing_ = true;
  handler_.ScheduleFlush();
}

void ClientStream::ExecuteCommands() {
  while (CanAcceptCommands()) {
    const std::size_t size = std::min(input_end_ - input_begin_, options_.max_command_bytes);
    switch (parser_.Parse({input_.data() + input_begin_, size})) {
      case RespParser::Result::kNeedMore:
        if (size == options_.max_command_bytes) {
          return RejectInput("too big request, the limit is " + std::to_string(size >> 10U) +
                             " KiB");
        }
        return SetWaiting(waits_.command,
                          size > 0 || (tls_ != nullptr && tls_->HasPartialRecord()));
      case RespParser::Result::kBroken:
        return RejectInput(parser_.error());
      case RespParser::Result::kCommand:
        waits_.command.reset();
        if (!waits_.authentication.has_value()) {
          eviction_.reset();
        }
        timeouts_disabled_ = options_.keep_after_first_command;
        stalled_ = handler_.MustWait(parser_.arguments());
        if (stalled_) {
          return;
        }
        input_begin_ += parser_.consumed();
        if (!parser_.arguments().empty()) {
          handler_.Execute(parser_.arguments());
        }
        break;
    }
  }
  waits_.command.reset();  // The server has stopped reading, so the client is not the slow one.
}

void ClientStream::RejectInput(const std::string& reason) {
  handler_.OnProtocolError("Protocol error: " + reason);
  closing_ = true;
}

void ClientStream::Resume() {
  resumes_ = std::exchange(stalled_, false) || resumes_;
}

void ClientStream::Flush() {
  if (closed_ || writing_ || !WriteOutput()) {
    return;
  }
  if (closing_ && !handler_.HasPendingReplies()) {
    return options_.linger || rejected_ ? Linger() : Close();
  }
  if (!stalled_ && (resumes_ || !reading_) && CanAcceptCommands() && !MustSendOutputFirst()) {
    resumes_ = false;
    ExecuteCommands();
    resumes_ = resumes_ || !CanAcceptCommands();
    Read();
    handler_.ScheduleFlush();
  }
}

bool ClientStream::WriteOutput() {
  std::string& bytes = tls_ == nullptr ? output_ : EncryptOutput();
  if (bytes.empty()) {
    return true;
  }
  const std::optional<std::size_t> sent = socket_.TryWrite(bytes);
  if (!sent.has_value()) {
    Close();
    return false;
  }
  if (*sent < bytes.size()) {
    sending_ = std::exchange(bytes, {}).substr(*sent);
    writing_ = true;
    SetWaiting(waits_.reading, true);
    ReportMemory();
    socket_.WriteAll(sending_, written_event_);
    return false;
  }
  ClearAndShrink(bytes);
  handler_.OnOutputSent();
  return true;
}

std::string& ClientStream::EncryptOutput() {
  tls_->Encrypt(output_);
  output_.clear();
  return tls_->outgoing();
}

// It makes one attempt, because closing must not wait for a client that does not read.
void ClientStream::SendCloseNotify() {
  if (tls_ != nullptr && !writing_ && socket_.descriptor() >= 0) {
    tls_->Shutdown();
    socket_.TryWrite(std::exchange(tls_->outgoing(), {}));
  }
}

void ClientStream::OnWritten(bool ok) {
  writing_ = false;
  waits_.reading.reset();
  ClearAndShrink(sending_);
  if (!ok || closed_) {
    Close();
    return ReleaseIfDone();
  }
  handler_.OnOutputSent();
  handler_.ScheduleFlush();
}

// Discards input until the client closes its side, or until the TimeoutMonitor closes the stream.
void ClientStream::Linger() {
  if (!waits_.closing.has_value()) {
    SendCloseNotify();
    shutdown(socket_.descriptor(), SHUT_WR);
    waits_ = {};
    SetWaiting(waits_.closing, true);
  }
  if (!std::exchange(reading_, true)) {
    socket_.Read(input_, read_event_);
  }
}

void ClientStream::SetWaiting(std::optional<BootTime>& since, bool is_waiting) {
  if (!is_waiting) {
    since.reset();
  } else if (!since.has_value()) {
    since = timeouts_.Watch(*this);
  }
}

void ClientStream::CloseForTimeout(const char* code, const char* message) {
  if (options_.report_timeouts && !handler_.HasPendingReplies() && unsent_bytes() == 0) {
    std::string reply;
    RespWriter(reply, 2).Error(code, message);  // An error looks the same in both versions.
    if (tls_ == nullptr) {
      socket_.TryWrite(reply);
    } else {
      tls_->Encrypt(reply);  // Close sends it.
    }
  }
  Close();
}

void ClientStream::Close() {
  if (std::exchange(closed_, true)) {
    return;
  }
  const bool was_closing = std::exchange(closing_, true);
  handler_.OnDisconnect(
      {input_.data() + input_begin_, was_closing || is_evicted() ? 0 : input_end_ - input_begin_});
  if (is_read_deferred_) {
    poller_.CancelDeferred(read_event_);
  }
  SendCloseNotify();
  socket_.Close();
}

void ClientStream::OnSocketClosed(bool /*ok*/) {
  socket_closed_ = true;
  Close();
  ReleaseIfDone();
}

void ClientStream::ReleaseIfDone() {
  if (socket_closed_ && !reading_ && !writing_) {
    released_.OnCompletion(true);
  }
}

}  // namespace holdfast::resp
