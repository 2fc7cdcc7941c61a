// The handlers of the POST routes: operations, operators' decisions, and events for a mirror.
#include <algorithm>

#include "common/base/errors.h"
#include "orders/api/input.h"
#include "orders/api/routes.h"
#include "orders/core/mirror.h"
#include "orders/core/outbox.h"
#include "orders/core/reconciler.h"

namespace holdfast::orders {
namespace {

constexpr const char* kKeyField = "Idempotency-Key";

Result<KeyedRequest> ParseKeyedRequest(const ApiCall& call) {
  const auto& fields = call.request.fields;
  if (std::count_if(fields.begin(), fields.end(),
                    [](const auto& field) { return field.first == "idempotency-key"; }) > 1) {
    return InvalidArgument(kKeyField, "once", "Idempotency-Key is given twice");
  }
  Result<ParsedKey> key = ParseKey(kKeyField, call.request.Field("idempotency-key"));
  if (!key.ok()) {
    return key.error();
  }
  Result<Request> request = ParseRequest(call.kind, call.subject, call.request.body);
  if (!request.ok()) {
    return request.error();
  }
  return KeyedRequest{call.caller.principal, std::move(key->key), std::move(*request),
                      ParseTraceparent(call.request.Field("traceparent")),
                      std::move(key->released)};
}

// Builds the response for an operation that has ended. It depends only on the record, so a replay
// has the same bytes.
http::HttpResponse MakeFinalResponse(const Operation& operation) {
  HF_CHECK(operation.has_ended(), "only a final state is reported as one");
  if (operation.state == State::kFailed) {
    const Result<Failure> read = FromJson<Failure>(operation.failure);
    const Failure failure = read.ok() ? *read : Failure{"FAILED", "its record does not say why"};
    http::Problem problem{422, failure.reason, failure.detail};
    problem.Add("item", failure.item).Add("operation", operation.id);
    return ProblemDocument(problem.Add("state", NameOf(operation.state)));
  }
  const bool creates_order = operation.kind == Kind::kBuy || operation.kind == Kind::kReserve;
  const bool creates = creates_order || operation.kind == Kind::kReceive ||
                       operation.kind == Kind::kAdjust || operation.kind == Kind::kCount;
  http::HttpResponse response = JsonAnswer(
      std::string(R"({"state":"COMMITTED",)").append(operation.entry, 1), creates ? 201 : 200);
  if (creates) {
    response.fields +=
        (creates_order ? "Location: /v1/orders/" : "Location: /v1/ledger/") + operation.id + "\r\n";
  }
  return response;
}

http::HttpResponse MakeSubmitResponse(const SubmitResult& result, const RecoveryPolicy& recovery,
                                      Metrics& metrics) {
  const Operation& operation = result.operation;
  http::HttpResponse response;
  switch (result.code) {
    case SubmitResult::Code::kEnded:
      response = MakeFinalResponse(operation);
      response.fields += result.replayed ? "Idempotent-Replayed: true\r\n" : "";
      return response;
    case SubmitResult::Code::kInvalid:
      return ProblemOf(result.error);
    case SubmitResult::Code::kKeyReused:
      return ProblemDocument(http::Problem{
          422, "KEY_REUSED", "this idempotency key was already used for a different request"}
                                 .Add("field", kKeyField)
                                 .Add("operation", operation.id));
    case SubmitResult::Code::kUnknown:
      ++metrics.unresolved_responses;
      return ProblemOf(UnknownOutcomeError(
          "the request may or may not take effect; retry it with the same idempotency key: " +
          result.error.message));
    case SubmitResult::Code::kStillRunning:
      response = ProblemDocument(
          http::Problem{409, "STILL_RUNNING",
                        "the first request with this idempotency key is still running; retry later"}
              .Add("operation", operation.id)
              .Add("state", NameOf(operation.state)));
      break;
    case SubmitResult::Code::kAccepted:
      ++metrics.unresolved_responses;
      response = JsonAnswer(JsonOut()("state", recovery.GetVisibleState(operation))(
                                "operation", operation.id)("kind", operation.kind)
                                .Take(),
                            202);
      break;
  }
  response.fields += "Location: /v1/operations/" + operation.id + "\r\n";
  return response;
}

}  // namespace

HandlerTask PostOperation(ApiCall& call, OperationRunner& operations,
                          const RecoveryPolicy& recovery, Environment& env, Metrics& metrics) {
  const BootTime begin = env.MonotonicNow();
  const Result<KeyedRequest> keyed = ParseKeyedRequest(call);
  if (!keyed.ok()) {
    co_return keyed.error();
  }
  const SubmitResult result = co_await operations.Submit(*keyed);
  metrics.latency.Record(env.MonotonicNow() - begin);
  co_return MakeSubmitResponse(result, recovery, metrics);
}

HandlerTask PostResolve(ApiCall& call, Reconciler& reconciler, AuditLog& audit,
                        const RecoveryPolicy& recovery) {
  Decision decision{.id = call.subject};
  const Status read = ReadBody(call.request.body, {"action", "reason"}, [&](BodyReader& reader) {
    decision.action = Named<Action>(reader.ReadName("action")).value_or(Action::kMarkForReview);
    if (decision.action != Action::kResume && decision.action != Action::kFail) {
      reader.Refuse("action", "go_on or fail", "must be go_on or fail");
    }
    decision.why = reader.ReadText("reason", BodyReader::kRequired);
  });
  if (!read.ok()) {
    co_return read.error();
  }
  const Result<Operation> operation = co_await reconciler.Resolve(decision, call.caller.principal);
  if (!operation.ok()) {
    co_return operation.error();
  }
  co_return co_await ShowOperation(*operation, audit, recovery);
}

HandlerTask PostReconcile(ApiCall& call, Reconciler& reconciler) {
  std::size_t limit = 0;
  bool dry_run = false;
  const Status read = ReadBody(call.request.body, {"limit", "dry_run"}, [&](BodyReader& reader) {
    limit = static_cast<std::size_t>(reader.ReadInteger("limit", BodyReader::kOptional, 1, 1000));
    limit = limit == 0 ? 100 : limit;
    dry_run = reader.ReadBool("dry_run");
  });
  if (!read.ok()) {
    co_return read.error();
  }
  const Result<ReconcileResult> pass = co_await reconciler.RunOnce(limit, dry_run);
  if (!pass.ok()) {
    co_return pass.error();
  }
  JsonOut out;
  out("dry_run", dry_run)("count", pass->decisions.size())("decisions", pass->decisions);
  co_return JsonAnswer(
      out.Maybe("trouble", pass->status.ok() ? "" : pass->status.error().message).Take());
}

HandlerTask PostEvent(ApiCall& call, Mirror& mirror) {
  const Result<Event> event = FromJson<Event>(call.request.body);
  if (!event.ok()) {
    co_return event.error();
  }
  const Result<ApplyResult> applied = co_await mirror.Apply(*event);
  if (!applied.ok()) {
    co_return applied.error();
  }
  if (*applied == ApplyResult::kTooEarly) {
    co_return ProblemDocument(
        {409, "TOO_EARLY", "an earlier event of this order must be delivered first"});
  }
  co_return JsonAnswer(JsonOut()("event", event->id)("result", *applied).Take());
}

}  // namespace holdfast::orders
