#include "guard/passage.h"

#include <fmt/format.h>

#include "common/base/text.h"
#include "common/http/monitoring.h"
#include "common/http/problem.h"

namespace holdfast::fence {
namespace {

constexpr Duration kIdleMax = Seconds(75);
constexpr Duration kLinger = Seconds(2);
// A connection that the upstream closes while a write is sent would cost the next holder a whole
// limit, so none is used that could be near its idle timeout.
constexpr Duration kReuseWithin = Seconds(1);

enum class HeadIs { kThere, kMalformed, kMissing };

Task<HeadIs> ReadHead(Wire& wire, Message& message) {
  while (message.Take(wire.in)) {
    if (message.has_head()) {
      co_return HeadIs::kThere;
    }
    const Wire::Read read = co_await wire.Receive();
    if (read != Wire::Read::kMore) {
      co_return HeadIs::kMissing;
    }
  }
  co_return HeadIs::kMalformed;
}

Task<bool> ReadBody(Wire& wire, Message& message) {
  const Wire::Read read = co_await wire.Receive();
  co_return read == Wire::Read::kMore ? message.Take(wire.in)
                                      : read == Wire::Read::kEnd&& message.TakeEnd();
}

void MoveBody(Message& message, bool chunked, std::string& out) {
  if (chunked && !message.body.empty()) {
    fmt::format_to(std::back_inserter(out), "{:x}\r\n{}\r\n", message.body.size(), message.body);
  } else {
    out += message.body;
  }
  message.body.clear();
  out += chunked && message.done() ? "0\r\n\r\n" : "";
}

const char* EndOfHead(bool goes_on) {
  return goes_on ? "\r\n" : "Connection: close\r\n\r\n";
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

}  // namespace

std::string ConnectionRefusal(const std::string& reason) {
  const Problem problem{503, "UNAVAILABLE", reason};
  const std::string body = ProblemBody(problem);
  return fmt::format("HTTP/1.1 503 {}\r\n{}Content-Length: {}\r\n{}{}", http::ReasonPhrase(503),
                     ProblemFields(problem), body.size(), EndOfHead(false), body);
}

Passage::Passage(EventLoop& loop, Keeper& keeper, const Upstream* upstream,
                 const net::ConnectionLimiter& limiter, std::unique_ptr<Wire> client)
    : loop_(loop),
      keeper_(keeper),
      upstream_(upstream),
      limiter_(limiter),
      client_(std::move(client)),
      peer_(client_->Peer()),
      task_(Serve()) {}

Passage::~Passage() {
  if (!lock_.empty() && server_ != nullptr) {
    server_->Cut();
  }
}

bool Passage::IsWaitingForHead() const {
  return !request_->has_head() && !client_->in.empty();
}

void Passage::Sweep(BootTime now) {
  // A holder that sends or reads slowly must not keep its successor out for ever.
  if (now < deadline_ && (lock_.empty() || keeper_.WantedSince(lock_) > now - upstream_->limit)) {
    return;
  }
  if (!std::exchange(timed_out_, true) && IsWaitingForHead()) {
    limiter_.RecordTimeout("a request");
  }
  if (!awaits_upstream_) {  // else it is told
    client_->Cut();
  }
  if (server_ != nullptr) {
    server_->Cut();
  }
}

Task<> Passage::Serve() {
  for (bool goes_on = true; goes_on;) {
    request_ = Message::Make(Message::Is::kRequest);
    deadline_ = EventLoop::Now() + kIdleMax;
    const HeadIs head = co_await ReadHead(*client_, *request_);
    deadline_ = BootTime::max();  // the gate bounds its own wait
    request_->head.keep_alive = request_->head.keep_alive && request_->head.is_1_1;
    if (head == HeadIs::kMissing) {
      co_return Done();
    }
    if (head == HeadIs::kMalformed || !request_->head.target.starts_with('/') ||
        !request_->Take(client_->in)) {
      const Problem problem{
          400, "BAD_REQUEST",
          "this is no request of HTTP/1.1 for a path, with at most 32 KiB of headers"};
      request_->head.keep_alive = false;
      goes_on = co_await Refuse(problem);
    } else if (upstream_ == nullptr) {
      goes_on = co_await Control();
    } else {
      goes_on = co_await Proxy();
    }
  }
  // To close with bytes unread would reset the connection, and the answer with it.
  server_.reset();
  client_->EndSending();
  deadline_ = EventLoop::Now() + kLinger;
  for (Wire::Read read = Wire::Read::kMore; read == Wire::Read::kMore; client_->in.clear()) {
    read = co_await client_->Receive();
  }
  co_return Done();
}

Task<bool> Passage::Control() {
  const Head& head = request_->head;
  const std::string path = head.target.substr(0, head.target.find('?'));
  if (path == http::kMetricsPath || path == http::kHealthPath || path == http::kReadinessPath) {
    const http::HttpResponse response =
        path == http::kMetricsPath  ? http::MetricsResponse(keeper_.Metrics())
        : path == http::kHealthPath ? http::HealthResponse()
                                    : http::ReadinessResponse(keeper_.CheckReady());
    const std::string fields = "Content-Type: " + response.content_type + "\r\n" + response.fields;
    co_return co_await Answer(response.status, fields, response.body);
  }
  const std::string method = head.Field("X-Original-Method");
  const std::string target = head.Field("X-Original-URI");
  if (path != "/check" || target.empty()) {
    const Problem problem{404, "NOT_FOUND",
                          "here are /metrics, /healthz, /readyz, and /check with X-Original-URI "
                          "and X-Original-Method"};
    co_return co_await Refuse(problem);
  }
  Admission admission = co_await keeper_.Admit(method, target, head, *client_);
  if (admission.problem.has_value()) {
    admission.problem->status =
        admission.problem->status < 500 ? 403 : 503;  // all that nginx takes for a no
    co_return co_await Refuse(*admission.problem);
  }
  lock_ = std::move(admission.lock);
  Leave(true);
  co_return co_await Answer(200, "", "");
}

Task<bool> Passage::Proxy() {
  Admission admission = co_await keeper_.Admit(request_->head.method, request_->head.target,
                                               request_->head, *client_);
  if (admission.problem.has_value()) {
    co_return co_await Refuse(*admission.problem);
  }
  lock_ = std::move(admission.lock);
  const BootTime now = EventLoop::Now();
  deadline_ = now + upstream_->limit;
  timed_out_ = upload_broke_ = false;
  awaits_upstream_ = true;
  if (server_ == nullptr || now - last_sent_ > kReuseWithin || !server_->IsSilent()) {
    server_ = loop_.NewWire();
    const Status connected = co_await server_->Connect(upstream_->host, upstream_->port);
    if (!connected.ok()) {
      awaits_upstream_ = false;
      server_.reset();
      Leave(true);
      const Problem problem{502, "UPSTREAM_UNREACHABLE",
                            connected.error().message + "; nothing was sent"};
      co_return co_await Refuse(problem);
    }
  }
  co_return co_await Forward();
}

// The upstream may answer while the request is still being sent.
Task<bool> Passage::Forward() {
  std::optional<Task<bool>> upload(Upload());
  std::unique_ptr<Message> response;
  HeadIs head = HeadIs::kThere;
  while (head == HeadIs::kThere && (response == nullptr || response->head.status < 200)) {
    response = Message::Make(request_->head.method == "HEAD" ? Message::Is::kResponseToHead
                                                             : Message::Is::kResponse);
    head = co_await ReadHead(*server_, *response);
  }
  awaits_upstream_ = false;
  bool goes_on = false;
  if (head == HeadIs::kThere) {
    goes_on = co_await Download(*response);
  }
  const bool whole = head == HeadIs::kThere && response->done() && upload->done() && upload->Take();
  upload.reset();
  if (!whole) {
    server_->Cut();
  }
  if (!whole || !response->head.keep_alive) {
    server_.reset();
  }
  if (head == HeadIs::kThere && !response->done()) {
    last_sent_ = EventLoop::Now();  // a slow reader may have held up its work until now
  }
  // 502 and 504 come from another proxy, which does not know either.
  Leave(head == HeadIs::kThere && response->done() && response->head.status != 502 &&
        response->head.status != 504);
  if (head == HeadIs::kThere) {
    co_return goes_on;
  }
  Problem problem{timed_out_ ? 504 : 502, "OUTCOME_UNKNOWN",
                  "the upstream has not answered: this may have been done or not"};
  if (upload_broke_) {
    problem = {400, "BAD_REQUEST", "the body is malformed or cut short"};
  }
  co_return co_await Refuse(problem);
}

Task<bool> Passage::Upload() {
  const Head& head = request_->head;
  const bool chunked = head.has_body && !head.length.has_value();
  std::string out = fmt::format("{} {} HTTP/1.1\r\n", head.method, head.target);
  head.AppendFields(chunked, out);
  out += head.Field("Host").empty() ? "Host: " + upstream_->authority + "\r\n" : "";
  out.append("X-Forwarded-For: ").append(peer_).append("\r\n\r\n");
  if (!request_->done() && head.is_1_1 && Lower(head.Field("Expect")) == "100-continue") {
    co_await client_->Send("HTTP/1.1 100 Continue\r\n\r\n");
  }
  for (;; out.clear()) {
    MoveBody(*request_, chunked, out);
    last_sent_ = BootTime::max();  // any moment, while it sends
    const bool sent = co_await server_->Send(out);
    last_sent_ = EventLoop::Now();
    deadline_ = last_sent_ + upstream_->limit;
    if (!sent || request_->done()) {
      co_return sent;
    }
    const bool more = co_await ReadBody(*client_, *request_);
    if (!more) {
      upload_broke_ = true;
      server_->Cut();
      co_return false;
    }
  }
}

// Reads the answer to a write to its end also if the client has gone: then it is known to be over.
Task<bool> Passage::Download(Message& response) {
  const bool goes_on = request_->head.keep_alive && request_->done();
  const bool chunked =
      response.head.has_body && !response.head.length.has_value() && request_->head.is_1_1;
  std::string out = fmt::format("HTTP/1.1 {} {}\r\n", response.head.status, response.head.reason);
  response.head.AppendFields(chunked, out);
  out += EndOfHead(goes_on);
  for (bool more = response.Take(server_->in); more; out.clear()) {
    MoveBody(response, chunked, out);
    const bool sent = co_await client_->Send(out);
    if (response.done() || (!sent && lock_.empty())) {
      co_return sent&& goes_on;
    }
    deadline_ = sent ? EventLoop::Now() + upstream_->limit : deadline_;
    more = co_await ReadBody(*server_, response);
  }
  client_->Cut();
  co_return false;
}

void Passage::Leave(bool answered) {
  if (!lock_.empty()) {
    // An upstream that was waiting for more of the body begins its work when it is cut off.
    const BootTime since =
        request_->done() ? std::min(last_sent_, EventLoop::Now()) : EventLoop::Now();
    keeper_.Leave(std::exchange(lock_, ""), answered ? std::nullopt : std::optional(since));
  }
}

Task<bool> Passage::Refuse(const Problem& problem) {
  return Answer(problem.status, ProblemFields(problem), ProblemBody(problem));
}

Task<bool> Passage::Answer(int status, std::string fields, std::string body) {
  const bool goes_on = request_->head.keep_alive && request_->done();
  fields += fmt::format("Content-Length: {}\r\n{}", body.size(), EndOfHead(goes_on));
  body = fmt::format("HTTP/1.1 {} {}\r\n{}{}", status, http::ReasonPhrase(status), fields,
                     request_->head.method == "HEAD" ? "" : body);
  deadline_ = EventLoop::Now() + kIdleMax;
  const bool sent = co_await client_->Send(body);
  co_return sent&& goes_on;
}

}  // namespace holdfast::fence
