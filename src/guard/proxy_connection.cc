// Serves the proxy and control requests of one connection, and streams their bodies.
#include "guard/proxy_connection.h"

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/http/monitoring.h"
#include "common/http/problem.h"

namespace holdfast::guard {
namespace {

// The time to send the head of a request, or to read a response of the guard itself.
constexpr Duration kClientTimeout = Seconds(75);
constexpr Duration kIdleCheckInterval = Seconds(1);
// These estimate the memory of a silent connection, and that of the text of a parsed head.
constexpr std::size_t kConnectionBytes = std::size_t{4} << 10U;
constexpr std::size_t kHeadBytes = std::size_t{32} << 10U;
constexpr Duration kLinger = Seconds(2);
// If the upstream closes an idle connection just as a write is sent, the outcome is unknown, and
// the next holder must wait for the full upstream limit. So a connection is reused only well before
// any idle timeout.
constexpr Duration kUpstreamReuseWindow = Seconds(1);

enum class HeadResult { kComplete, kMalformed, kMissing };

Task<HeadResult> ReadHead(AsyncSocket& socket, MessageParser& message) {
  while (message.Parse(socket.in)) {
    if (message.has_head()) {
      co_return HeadResult::kComplete;
    }
    const AsyncSocket::Read read = co_await socket.Receive();
    if (read != AsyncSocket::Read::kMore) {
      co_return HeadResult::kMissing;
    }
  }
  co_return HeadResult::kMalformed;
}

Task<bool> ReadBody(AsyncSocket& socket, MessageParser& message) {
  const AsyncSocket::Read read = co_await socket.Receive();
  co_return read == AsyncSocket::Read::kMore
      ? message.Parse(socket.in)
      : read == AsyncSocket::Read::kEnd&& message.ParseEndOfStream();
}

void MoveBody(MessageParser& message, bool chunked, std::string& out) {
  if (chunked && !message.body.empty()) {
    fmt::format_to(std::back_inserter(out), "{:x}\r\n{}\r\n", message.body.size(), message.body);
  } else {
    out += message.body;
  }
  message.body.clear();
  out += chunked && message.done() ? "0\r\n\r\n" : "";
}

const char* EndOfHead(bool keep_open) {
  return keep_open ? "\r\n" : "Connection: close\r\n\r\n";
}

std::string ProblemFields(const Problem& problem) {
  return "Content-Type: application/problem+json\r\nHoldfast-Refusal: " + problem.code + "\r\n";
}

std::string ProblemBody(const Problem& problem) {
  // Released clients read this type and title, and `code`, which repeats `reason`.
  http::Problem body{problem.status, problem.code, problem.detail, "about:blank",
                     std::string(http::ReasonPhrase(problem.status))};
  body.Add("code", problem.code).Add("lock", problem.check.highest.lock);
  if (problem.check.verdict == FenceVerdict::kStale) {
    body.Add("fencing_token", std::to_string(problem.check.offered.token));
    body.Add("highest_token", std::to_string(problem.check.highest.token));
  }
  return http::ProblemJson(body) + '\n';
}

// On a reachable address, the guard may stand before a service that is meant for browsers. That
// service then decides which sites may use it.
std::optional<Problem> RefuseSite(const MessageHead& head, const http::SiteRules& rules) {
  if (!rules.is_loopback) {
    return std::nullopt;
  }
  return http::RefuseOtherSite(head.fields, head.keep_alive, rules)
      .transform([](const http::SiteRefusal& refusal) {
        return Problem{refusal.status, "OTHER_SITE", refusal.error.message};
      });
}

}  // namespace

std::string ConnectionRefusal(const std::string& reason) {
  const Problem problem{503, "UNAVAILABLE", reason};
  const std::string body = ProblemBody(problem);
  return fmt::format("HTTP/1.1 503 {}\r\n{}Content-Length: {}\r\n{}{}", http::ReasonPhrase(503),
                     ProblemFields(problem), body.size(), EndOfHead(false), body);
}

ProxyConnection::ProxyConnection(EventLoop& loop, AdmissionController& controller,
                                 const Upstream* upstream, const net::ConnectionLimiter& limiter,
                                 const http::SiteRules& site_rules,
                                 std::unique_ptr<AsyncSocket> client)
    : loop_(loop),
      controller_(controller),
      upstream_(upstream),
      limiter_(limiter),
      site_rules_(site_rules),
      client_(std::move(client)),
      peer_(client_->PeerAddress()),
      eviction_(limiter.Track(client_->descriptor(), kConnectionBytes)),
      task_(Serve()) {}

ProxyConnection::~ProxyConnection() {
  if (!lock_.empty() && upstream_socket_ != nullptr) {
    upstream_socket_->Abort();
  }
}

bool ProxyConnection::IsWaitingForHead() const {
  return !request_->has_head() && !client_->in.empty();
}

void ProxyConnection::LimitIdleTime(BootTime now) {
  if (!idle_check_at_.has_value()) {
    return;
  }
  if (IsWaitingForHead() || !request_->head.method.empty()) {
    idle_check_at_.reset();
    deadline_ = now + kClientTimeout;
  } else if (now >= *idle_check_at_) {
    idle_check_at_ = now + kIdleCheckInterval;
    deadline_ = limiter_.NeedsReserve(client_->descriptor()) ? now : deadline_;
  }
}

void ProxyConnection::ReportMemory() {
  if (eviction_ != nullptr) {
    const auto& fields = request_->head.fields;
    const std::size_t head_bytes =
        request_->head.method.empty() ? 0 : kHeadBytes + fields.capacity() * sizeof(fields.front());
    eviction_->SetBytes(kConnectionBytes + client_->in.capacity() + head_bytes);
  }
}

void ProxyConnection::Sweep(BootTime now) {
  LimitIdleTime(now);
  ReportMemory();
  // A holder that sends or reads slowly must not block its successor forever.
  if (now < deadline_ &&
      (lock_.empty() || controller_.ContendedSince(lock_) > now - upstream_->limit)) {
    return;
  }
  if (!std::exchange(timed_out_, true) && IsWaitingForHead()) {
    limiter_.RecordTimeout("a request");
  }
  // A client that is waiting for the upstream gets a 504 response instead.
  if (!awaits_upstream_) {
    client_->Abort();
  }
  if (upstream_socket_ != nullptr) {
    upstream_socket_->Abort();
  }
}

Task<> ProxyConnection::Serve() {
  for (bool keep_open = true; keep_open;) {
    HF_CHECK(lock_.empty(), "the previous write has finished");
    request_ = MessageParser::Create(MessageParser::Type::kRequest);
    const bool is_first = eviction_ != nullptr;
    const BootTime now = EventLoop::Now();
    idle_check_at_ = is_first ? std::nullopt : std::optional(now + kClientTimeout);
    deadline_ = now + (is_first ? kClientTimeout : net::kHttpIdleTimeout);
    const HeadResult head = co_await ReadHead(*client_, *request_);
    idle_check_at_.reset();
    deadline_ = BootTime::max();  // The write sequencer bounds the wait for admission.
    request_->head.keep_alive = request_->head.keep_alive && request_->head.is_http_1_1;
    if (head == HeadResult::kMissing || (is_first && eviction_->is_evicted())) {
      co_return Done();
    }
    if (head == HeadResult::kComplete) {
      eviction_.reset();
    }
    if (head == HeadResult::kMalformed || !request_->head.target.starts_with('/') ||
        !request_->Parse(client_->in)) {
      const Problem problem{
          400, "BAD_REQUEST",
          "the request must be HTTP/1.1, with a path as its target and at most 32 KiB of headers"};
      request_->head.keep_alive = false;
      keep_open = co_await Refuse(problem);
    } else if (const std::optional<Problem> refusal = RefuseSite(request_->head, site_rules_)) {
      keep_open = co_await Refuse(*refusal);
    } else if (upstream_ == nullptr) {
      keep_open = co_await HandleControlRequest();
    } else {
      keep_open = co_await HandleProxyRequest();
    }
  }
  // Closing with unread input would reset the connection, which can discard the response.
  upstream_socket_.reset();
  client_->ShutdownSend();
  deadline_ = EventLoop::Now() + kLinger;
  for (AsyncSocket::Read read = AsyncSocket::Read::kMore; read == AsyncSocket::Read::kMore;
       client_->in.clear()) {
    read = co_await client_->Receive();
  }
  co_return Done();
}

Task<bool> ProxyConnection::HandleControlRequest() {
  const MessageHead& head = request_->head;
  const std::string path = head.target.substr(0, head.target.find('?'));
  if (path == http::kMetricsPath || path == http::kHealthPath || path == http::kReadinessPath) {
    const http::HttpResponse response =
        path == http::kMetricsPath  ? http::MetricsResponse(controller_.Metrics())
        : path == http::kHealthPath ? http::HealthResponse()
                                    : http::ReadinessResponse(controller_.CheckReady());
    const std::string fields = "Content-Type: " + response.content_type + "\r\n" + response.fields;
    co_return co_await Respond(response.status, fields, response.body);
  }
  const std::string method = head.Field("X-Original-Method");
  const std::string target = head.Field("X-Original-URI");
  if (path != "/check" || target.empty()) {
    const Problem problem{404, "NOT_FOUND",
                          "the control listener serves /metrics, /healthz, /readyz, and /check "
                          "with X-Original-URI and X-Original-Method"};
    co_return co_await Refuse(problem);
  }
  Admission admission = co_await controller_.Admit(method, target, head, *client_);
  if (admission.problem.has_value()) {
    // nginx's auth_request treats only 401 and 403 as a refusal.
    admission.problem->status = admission.problem->status < 500 ? 403 : 503;
    co_return co_await Refuse(*admission.problem);
  }
  lock_ = std::move(admission.lock);
  FinishWrite(true);
  co_return co_await Respond(200, "", "");
}

Task<bool> ProxyConnection::HandleProxyRequest() {
  HF_CHECK(upstream_ != nullptr, "the control listener does not proxy");
  Admission admission = co_await controller_.Admit(request_->head.method, request_->head.target,
                                                   request_->head, *client_);
  if (admission.problem.has_value()) {
    co_return co_await Refuse(*admission.problem);
  }
  lock_ = std::move(admission.lock);
  const BootTime now = EventLoop::Now();
  deadline_ = now + upstream_->limit;
  timed_out_ = request_body_failed_ = false;
  awaits_upstream_ = true;
  if (upstream_socket_ == nullptr || now - last_sent_ > kUpstreamReuseWindow ||
      !upstream_socket_->IsIdle()) {
    upstream_socket_ = loop_.NewSocket();
    const Status connected = co_await upstream_socket_->Connect(upstream_->host, upstream_->port);
    if (!connected.ok()) {
      awaits_upstream_ = false;
      upstream_socket_.reset();
      FinishWrite(true);
      const Problem problem{502, "UPSTREAM_UNREACHABLE",
                            connected.error().message + "; nothing was sent"};
      co_return co_await Refuse(problem);
    }
  }
  co_return co_await Forward();
}

// The upstream may respond while the request is still being sent.
Task<bool> ProxyConnection::Forward() {
  HF_CHECK(upstream_socket_ != nullptr && request_->has_head(), "a request is ready to forward");
  std::optional<Task<bool>> upload(SendRequest());
  std::unique_ptr<MessageParser> response;
  HeadResult head = HeadResult::kComplete;
  while (head == HeadResult::kComplete && (response == nullptr || response->head.status < 200)) {
    response =
        MessageParser::Create(request_->head.method == "HEAD" ? MessageParser::Type::kResponseToHead
                                                              : MessageParser::Type::kResponse);
    head = co_await ReadHead(*upstream_socket_, *response);
  }
  awaits_upstream_ = false;
  bool keep_open = false;
  if (head == HeadResult::kComplete) {
    keep_open = co_await RelayResponse(*response);
  }
  const bool is_complete =
      head == HeadResult::kComplete && response->done() && upload->done() && upload->Take();
  upload.reset();
  if (!is_complete) {
    upstream_socket_->Abort();
  }
  if (!is_complete || !response->head.keep_alive) {
    upstream_socket_.reset();
  }
  if (head == HeadResult::kComplete && !response->done()) {
    // A slow reader may have delayed the upstream's work until now.
    last_sent_ = EventLoop::Now();
  }
  // Status 502 or 504 comes from another proxy, which does not know the outcome either.
  FinishWrite(head == HeadResult::kComplete && response->done() && response->head.status != 502 &&
              response->head.status != 504);
  if (head == HeadResult::kComplete) {
    co_return keep_open;
  }
  Problem problem{timed_out_ ? 504 : 502, "OUTCOME_UNKNOWN",
                  "the upstream did not respond: the request may or may not have taken effect"};
  if (request_body_failed_) {
    problem = {400, "BAD_REQUEST", "the body is malformed or truncated"};
  }
  co_return co_await Refuse(problem);
}

Task<bool> ProxyConnection::SendRequest() {
  const MessageHead& head = request_->head;
  const bool chunked = head.has_body && !head.length.has_value();
  std::string out = fmt::format("{} {} HTTP/1.1\r\n", head.method, head.target);
  head.AppendFields(chunked, out);
  out += head.Field("Host").empty() ? "Host: " + upstream_->authority + "\r\n" : "";
  out.append("X-Forwarded-For: ").append(peer_).append("\r\n\r\n");
  if (!request_->done() && head.is_http_1_1 && Lower(head.Field("Expect")) == "100-continue") {
    co_await client_->Send("HTTP/1.1 100 Continue\r\n\r\n");
  }
  for (;; out.clear()) {
    MoveBody(*request_, chunked, out);
    // While the send is in progress, the upstream can get bytes at any moment.
    last_sent_ = BootTime::max();
    const bool sent = co_await upstream_socket_->Send(out);
    last_sent_ = EventLoop::Now();
    deadline_ = last_sent_ + upstream_->limit;
    if (!sent || request_->done()) {
      co_return sent;
    }
    const bool more = co_await ReadBody(*client_, *request_);
    if (!more) {
      request_body_failed_ = true;
      upstream_socket_->Abort();
      co_return false;
    }
  }
}

// The response to a write is read to its end even if the client has disconnected, because that
// proves that the write has finished.
Task<bool> ProxyConnection::RelayResponse(MessageParser& response) {
  const bool keep_open = request_->head.keep_alive && request_->done();
  const bool chunked =
      response.head.has_body && !response.head.length.has_value() && request_->head.is_http_1_1;
  std::string out = fmt::format("HTTP/1.1 {} {}\r\n", response.head.status, response.head.reason);
  response.head.AppendFields(chunked, out);
  out += EndOfHead(keep_open);
  for (bool more = response.Parse(upstream_socket_->in); more; out.clear()) {
    MoveBody(response, chunked, out);
    const bool sent = co_await client_->Send(out);
    if (response.done() || (!sent && lock_.empty())) {
      co_return sent&& keep_open;
    }
    deadline_ = sent ? EventLoop::Now() + upstream_->limit : deadline_;
    more = co_await ReadBody(*upstream_socket_, response);
  }
  client_->Abort();
  co_return false;
}

void ProxyConnection::FinishWrite(bool acknowledged) {
  if (!lock_.empty()) {
    // An upstream that was waiting for more of the body may start its work when the connection is
    // aborted.
    const BootTime since =
        request_->done() ? std::min(last_sent_, EventLoop::Now()) : EventLoop::Now();
    controller_.FinishWrite(std::exchange(lock_, ""),
                            acknowledged ? std::nullopt : std::optional(since));
  }
}

Task<bool> ProxyConnection::Refuse(const Problem& problem) {
  return Respond(problem.status, ProblemFields(problem), ProblemBody(problem));
}

Task<bool> ProxyConnection::Respond(int status, std::string fields, std::string body) {
  const bool keep_open = request_->head.keep_alive && request_->done();
  fields += fmt::format("Content-Length: {}\r\n{}", body.size(), EndOfHead(keep_open));
  body = fmt::format("HTTP/1.1 {} {}\r\n{}{}", status, http::ReasonPhrase(status), fields,
                     request_->head.method == "HEAD" ? "" : body);
  deadline_ = EventLoop::Now() + kClientTimeout;
  const bool sent = co_await client_->Send(body);
  co_return sent&& keep_open;
}

}  // namespace holdfast::guard
