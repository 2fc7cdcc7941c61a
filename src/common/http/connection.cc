#include "common/http/connection.h"

#include <algorithm>
#include <cstring>
#include <span>
#include <utility>

#include <openssl/ssl.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/http/http2_session.h"

namespace holdfast::http {
namespace {

// A usual request fits into this.
constexpr std::size_t kFirstInputBytes = 1024;
// The input buffer can grow to this much more room than the largest head needs.
constexpr std::size_t kSpareInputBytes = std::size_t{16} << 10U;
// This estimates the memory of a connection without its buffers.
constexpr std::size_t kConnectionBytes = std::size_t{3} << 10U;
// A client that has connected or got a response within this time is likely to be sending a request.
constexpr Duration kRecentActivity = Seconds(1);
// A connection from the reserve has this long to begin its request, and this long in all.
constexpr Duration kReservationTime = Seconds(2);
constexpr Duration kReservationTimeMax = Seconds(10);

}  // namespace

Connection::Connection(ServerState& server, ListenerState& listener,
                       std::unique_ptr<Transport> transport, ClientInfo client, Admission admission)
    : server_(server),
      listener_(listener),
      transport_(std::move(transport)),
      client_(std::make_shared<ClientInfo>(std::move(client))),
      admission_(std::move(admission)),
      phase_began_(server.clock.Now()),
      input_(kFirstInputBytes) {}

void Connection::Start() {
  server_.connections.insert(shared_from_this());
  transport_->Handshake(shared_from_this());
}

void Connection::OnEstablished() {
  if (phase_ != Phase::kOpen) {
    return;
  }
  client_->tls = transport_->tls();
  // The handshake has its own timeout, because its duration depends on the server's load.
  phase_began_ = server_.clock.Now();
  if (client_->tls != nullptr && SSL_get0_peer_certificate(client_->tls) != nullptr) {
    MarkAuthenticated();
  } else if (server_.handler->requires_authentication()) {
    authenticate_by_ = phase_began_ + server_.options.auth_timeout;
  }
  server_.handler->OnConnection(*client_);
  if (!listener_.options.serves_http2) {
    session_ = MakeHttp1Session(*this);
  }
  Read();
}

// A client of HTTP/2 begins with this line, both in plain text and after TLS has selected it.
void Connection::DetectVersion() {
  constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n";
  if (input().starts_with(kPreface)) {
    is_http2_ = true;
    session_ = std::make_unique<Http2Session>(*this);
  } else if (!kPreface.starts_with(input())) {
    session_ = MakeHttp1Session(*this);
  }
}

std::size_t Connection::MaxInputBytes() const {
  return server_.options.max_head_bytes + kSpareInputBytes;
}

void Connection::Read() {
  if (phase_ != Phase::kClosed && !std::exchange(is_reading_, true)) {
    if (std::exchange(needs_more_input_space_, false)) {
      input_.resize(std::min(4 * input_.size(), MaxInputBytes()));
    }
    ReportMemory();
    transport_->Read(std::span(input_).subspan(input_size_), shared_from_this());
  }
}

void Connection::OnRead(std::size_t bytes) {
  is_reading_ = false;
  if (is_evicted()) {
    return Close();
  }
  if (phase_ != Phase::kOpen) {
    lingered_bytes_ += bytes;
    return lingered_bytes_ > server_.options.max_linger_bytes ? Close() : Read();
  }
  input_size_ += bytes;
  needs_more_input_space_ = input_size_ == input_.size();
  if (session_ == nullptr) {
    DetectVersion();
  }
  session_ == nullptr ? Read() : session_->OnInput();
}

void Connection::OnReadFailed(bool is_end_of_input) {
  is_reading_ = false;
  has_active_session() ? session_->OnReadFailed(is_end_of_input) : Close();
}

void Connection::Consume(std::size_t bytes) {
  HF_CHECK(bytes <= input_size_, "only buffered input is consumed");
  HF_CHECK(bytes == 0 || !is_reading_, "no read is pending while the input is moved");
  input_size_ -= bytes;
  std::memmove(input_.data(), input_.data() + bytes, input_size_);
}

void Connection::OnWritten() {
  if (has_active_session()) {
    session_->OnWritten();
  }
}

void Connection::OnResumed() {
  if (has_active_session()) {
    session_->OnResumed();
  }
}

void Connection::FlushLater() {
  if (!std::exchange(wants_flush_, true)) {
    server_.unflushed.push_back(shared_from_this());
  }
}

// What the session adds to its output meanwhile is part of this flush.
void Connection::Flush() {
  if (has_active_session()) {
    session_->Flush();
  }
  wants_flush_ = false;
  ReportMemory();
}

// Where no authentication is required, HTTP/2 is not charged, because clients may open thousands of
// gRPC channels long before their first call.
void Connection::ReportMemory() {
  if (!is_evictable()) {
    return;
  }
  std::size_t bytes = kConnectionBytes + input_.capacity();
  if (server_.handler->requires_authentication() || !is_http2_) {
    bytes += transport_->MemoryBytes() + (session_ != nullptr ? session_->MemoryBytes() : 0);
  }
  admission_.eviction->SetBytes(bytes);
}

// Evictable connections leave the reserve alone, so only now is it known whether this one needs it.
void Connection::MarkAuthenticated() {
  authenticate_by_ = BootTime::max();
  if (is_evictable()) {
    admission_.is_reserved = listener_.options.keeps_reserve && admission_.is_crowded();
    admission_.eviction.reset();
    phase_began_ = server_.clock.Now();
  }
}

void Connection::MarkHealthCheck() {
  authenticate_by_ = BootTime::max();
  if (is_evictable()) {
    admission_.eviction->MoveToBack();
  }
}

void Connection::RecordHead() {
  if (is_evictable() && !server_.handler->requires_authentication()) {
    MarkAuthenticated();
  }
}

bool Connection::AdmitBody(const HttpRequest& head) {
  const CredentialCheck check = server_.handler->requires_authentication()
                                    ? server_.handler->CheckCredentials(head, *client_)
                                    : CredentialCheck::kValid;
  if (check == CredentialCheck::kValid) {
    MarkAuthenticated();
  }
  return check != CredentialCheck::kInvalid;
}

bool Connection::IsIdleTooLong(Duration idle) const {
  return has_timeouts() &&
         (idle > server_.options.idle_timeout ||
          (idle > net::kShortHttpIdleTimeout && (is_evictable() || admission_.is_crowded())));
}

Status Connection::AdmitLongRequest() const {
  if (admission_.is_reserved) {
    return OverloadedError(
        "this address has too many connections to take another request that waits; retry later");
  }
  return {};
}

// A connection without timeouts becomes an ordinary one, because its close would release locks.
void Connection::EndReservation() {
  admission_.is_reserved = admission_.is_reserved && !timeouts_disabled_;
  if (admission_.is_reserved) {
    session_->Drain();
  }
}

std::optional<BootTime> Connection::idle_since() const {
  if (phase_ != Phase::kOpen) {
    return std::nullopt;
  }
  return session_ == nullptr ? phase_began_ : session_->idle_since();
}

void Connection::Drain() {
  if (idle_since().value_or(BootTime::max()) < server_.clock.Now() - kRecentActivity) {
    Close();
  } else if (has_active_session()) {
    session_->Drain();
  }
}

void Connection::Stop() {
  if (idle_since().has_value()) {
    Close();
  } else if (has_active_session()) {
    session_->Stop();
  }
}

void Connection::CheckTimeouts(BootTime now) {
  const ServerOptions& options = server_.options;
  const Duration age = now - phase_began_;
  if (is_evicted()) {
    return Close();
  }
  if (phase_ != Phase::kOpen) {
    if (age > options.linger_timeout) {
      Close();
    }
    return;
  }
  const Duration handshake_timeout =
      listener_.options.serves_http2 || server_.handler->requires_authentication()
          ? options.auth_timeout
          : options.receive_timeout;
  const bool may_finish_request =
      options.auth_waits_for_body && session_ != nullptr &&
      session_->receiving_since().value_or(BootTime::max()) <= authenticate_by_;
  if (now > authenticate_by_ && !may_finish_request) {
    RecordTimeout("authentication");
    Close();
  } else if (session_ != nullptr) {
    session_->CheckTimeouts(now);
  } else if (age > handshake_timeout) {
    RecordTimeout("a request");
    Close();
  }
  if (admission_.is_reserved && !timeouts_disabled_) {
    CheckReservation(age);
  }
}

// A request that is still arriving may lift the timeouts, so its connection is not drained yet.
void Connection::CheckReservation(Duration age) {
  if (age > kReservationTimeMax) {
    Close();
  } else if (age > kReservationTime && !(session_ != nullptr && session_->receiving_since())) {
    Drain();
  }
}

void Connection::Linger() {
  HF_CHECK(phase_ == Phase::kOpen, "only an open connection lingers");
  phase_ = Phase::kLingering;
  phase_began_ = server_.clock.Now();
  transport_->ShutDownSending();
  input_size_ = 0;
  Read();
}

void Connection::Close() {
  if (std::exchange(phase_, Phase::kClosed) == Phase::kClosed) {
    return;
  }
  const std::shared_ptr<Connection> self = shared_from_this();
  server_.connections.erase(self);
  --listener_.connections;
  admission_.eviction.reset();
  if (session_ != nullptr) {
    session_->OnClosed();
  }
  transport_->Close();
  client_->tls = nullptr;
  server_.handler->OnConnectionClosed(*client_);
}

}  // namespace holdfast::http
