#include <algorithm>

#include "orders/api/input.h"
#include "orders/api/routes.h"
#include "orders/core/mirror.h"
#include "orders/core/outbox.h"
#include "orders/core/reconciler.h"

namespace holdfast::orders {
namespace {

constexpr const char* kKeyField = "Idempotency-Key";

Result<Wish> WishOf(const Call& call) {
  const auto& fields = call.request.fields;
  if (std::count_if(fields.begin(), fields.end(),
                    [](const auto& field) { return field.first == "idempotency-key"; }) > 1) {
    return InvalidArgument(kKeyField, "once", "Idempotency-Key is there twice");
  }
  Result<std::string> key = ParseKey(kKeyField, call.request.Field("idempotency-key"));
  if (!key.ok()) {
    return key.error();
  }
  Result<Request> request = ParseRequest(call.kind, call.subject, call.request.body);
  if (!request.ok()) {
    return request.error();
  }
  return Wish{call.caller.principal, std::move(*key), std::move(*request),
              ParseTraceparent(call.request.Field("traceparent"))};
}

// Made of the record alone, so that a replay has the same bytes.
http::HttpResponse EndOf(const Operation& operation) {
  if (operation.state == State::kFailed) {
    const Result<Failure> read = FromJson<Failure>(operation.failure);
    const Failure failure = read.ok() ? *read : Failure{"FAILED", "its record does not say why"};
    http::Problem problem{422, failure.reason, failure.detail};
    problem.Add("item", failure.item).Add("operation", operation.id);
    return ProblemDocument(problem.Add("state", NameOf(operation.state)));
  }
  const bool makes_order = operation.kind == Kind::kBuy || operation.kind == Kind::kReserve;
  const bool makes =
      makes_order || operation.kind == Kind::kReceive || operation.kind == Kind::kAdjust;
  http::HttpResponse answer = JsonAnswer(
      std::string(R"({"state":"COMMITTED",)").append(operation.entry, 1), makes ? 201 : 200);
  if (makes) {
    answer.fields +=
        (makes_order ? "Location: /v1/orders/" : "Location: /v1/ledger/") + operation.id + "\r\n";
  }
  return answer;
}

http::HttpResponse Tell(Shop& shop, const Outcome& outcome) {
  const Operation& operation = outcome.operation;
  http::HttpResponse answer;
  switch (outcome.is) {
    case Outcome::Is::kEnded:
      answer = EndOf(operation);
      answer.fields += outcome.replayed ? "Idempotent-Replayed: true\r\n" : "";
      return answer;
    case Outcome::Is::kInvalid:
      return ProblemOf(outcome.error);
    case Outcome::Is::kMismatch:
      return ProblemDocument(
          http::Problem{422, "KEY_REUSED", "this key was used for another request"}
              .Add("field", kKeyField)
              .Add("operation", operation.id));
    case Outcome::Is::kUnsure:
      ++shop.meter.left_open;
      return ProblemOf({ErrorCode::kUnknownOutcome,
                        "it may or may not take effect; send it again with the same key: " +
                            outcome.error.message,
                        {},
                        {}});
    case Outcome::Is::kRunning:
      answer = ProblemDocument(
          http::Problem{409, "STILL_RUNNING", "the first request with this key has not ended yet"}
              .Add("operation", operation.id)
              .Add("state", NameOf(operation.state)));
      break;
    case Outcome::Is::kOpen:
      ++shop.meter.left_open;
      answer = JsonAnswer(JsonOut()("state", ShownState(shop, operation))(
                              "operation", operation.id)("kind", operation.kind)
                              .Take(),
                          202);
      break;
  }
  answer.fields += "Location: /v1/operations/" + operation.id + "\r\n";
  return answer;
}

template <typename Take>
Status ReadBody(const Call& call, std::initializer_list<std::string_view> known, const Take& take) {
  const Result<Json> json = ParseBody(call.request.body);
  if (!json.ok()) {
    return json.error();
  }
  Status status;
  Members members(*json, "", known, status);
  take(members);
  return status;
}

}  // namespace

Reply PostOperation(Call& call) {
  const BootTime begin = call.shop.world.Ticks();
  const Result<Wish> wish = WishOf(call);
  if (!wish.ok()) {
    co_return wish.error();
  }
  const Outcome outcome = co_await Submit(call.shop, *wish);
  call.shop.meter.latency.Record(call.shop.world.Ticks() - begin);
  co_return Tell(call.shop, outcome);
}

Reply PostResolve(Call& call) {
  Decision decision{.id = call.subject};
  const Status read = ReadBody(call, {"action", "reason"}, [&](Members& members) {
    decision.action = Named<Action>(members.Name("action")).value_or(Action::kSetAside);
    if (decision.action != Action::kGoOn && decision.action != Action::kFail) {
      members.Refuse("action", "go_on or fail", "must be go_on or fail");
    }
    decision.why = members.Prose("reason", Members::kRequired);
  });
  if (!read.ok()) {
    co_return read.error();
  }
  const Result<Operation> operation = co_await Resolve(call.shop, decision, call.caller.principal);
  if (!operation.ok()) {
    co_return operation.error();
  }
  co_return co_await ShowOperation(call.shop, *operation);
}

Reply PostResend(Call& call) {
  std::string reason;
  const Status read = ReadBody(call, {"reason"}, [&](Members& members) {
    reason = members.Prose("reason", Members::kRequired);
  });
  if (!read.ok()) {
    co_return read.error();
  }
  const Result<std::int64_t> count =
      co_await Resend(call.shop, call.subject, call.caller.principal, reason);
  if (!count.ok()) {
    co_return count.error();
  }
  co_return JsonAnswer(JsonOut()("resent", *count).Take());
}

Reply PostReconcile(Call& call) {
  std::size_t limit = 0;
  bool dry_run = false;
  const Status read = ReadBody(call, {"limit", "dry_run"}, [&](Members& members) {
    limit = static_cast<std::size_t>(members.Whole("limit", Members::kOptional, 1, 1000));
    limit = limit == 0 ? 100 : limit;
    dry_run = members.Flag("dry_run");
  });
  if (!read.ok()) {
    co_return read.error();
  }
  const Result<Reconciled> pass = co_await ReconcileOnce(call.shop, limit, dry_run);
  if (!pass.ok()) {
    co_return pass.error();
  }
  JsonOut out;
  out("dry_run", dry_run)("count", pass->decisions.size())("decisions", pass->decisions);
  co_return JsonAnswer(
      out.Maybe("trouble", pass->whole.ok() ? "" : pass->whole.error().message).Take());
}

Reply PostEvent(Call& call) {
  const Result<Event> event = FromJson<Event>(call.request.body);
  if (!event.ok()) {
    co_return event.error();
  }
  const Result<Applied> applied = co_await ApplyEvent(call.shop, *event);
  if (!applied.ok()) {
    co_return applied.error();
  }
  if (*applied == Applied::kTooEarly) {
    co_return ProblemDocument({409, "TOO_EARLY", "an earlier event has to come first"});
  }
  co_return JsonAnswer(JsonOut()("event", event->id)("result", *applied).Take());
}

}  // namespace holdfast::orders
