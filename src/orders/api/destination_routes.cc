// The handlers of an operator's requests about the destinations of events: replay, resend, resume
// and drop.
#include <algorithm>
#include <string>
#include <vector>

#include "common/base/status_macros.h"
#include "orders/api/input.h"
#include "orders/api/routes.h"
#include "orders/core/destinations.h"
#include "orders/core/outbox.h"
#include "orders/core/replay.h"

namespace holdfast::orders {
namespace {

Result<DestinationDecision> ReadDecision(const ApiCall& call) {
  DestinationDecision decision{call.subject, "operator " + call.caller.principal};
  const Status read = ReadBody(call.request.body, {"reason"}, [&](BodyReader& reader) {
    decision.why = reader.ReadText("reason", BodyReader::kRequired);
  });
  if (!read.ok()) {
    return read.error();
  }
  if (!IsDestinationName(decision.name)) {
    return Error{ErrorCode::kNotFound, Quoted(decision.name) + " is not the name of a destination",
                 "destination", kDestinationNameForm};
  }
  return decision;
}

Task<Status> CheckKnown(StoreClient& store, const Settings& settings, const std::string& name) {
  RetryContext retry(store);
  const Result<Destinations> stored = co_await ReadDestinations(retry);
  co_return stored.ok() ? CheckDestinationKnown(stored->Names(settings.destinations), name)
                        : stored.error();
}

// Returns the destination whose delivery records a request for `name` concerns. It is empty, which
// stands for all, if the request names none or if there is only one, whose events go directly.
Task<Result<std::string>> SelectDestination(StoreClient& store, const Settings& settings,
                                            const std::string& name) {
  if (name.empty()) {
    co_return name;
  }
  RetryContext retry(store);
  const Result<Destinations> stored = co_await ReadDestinations(retry);
  if (!stored.ok()) {
    co_return stored.error();
  }
  const bool has_records = !stored->registered.empty() || settings.destinations.size() > 1;
  const Status known = CheckDestinationKnown(
      has_records ? stored->registered : stored->Names(settings.destinations), name);
  if (!known.ok()) {
    co_return known.error();
  }
  co_return stored->registered.size() > 1 ? name : std::string();
}

}  // namespace

HandlerTask PostReplay(ApiCall& call, const Settings& settings, StoreClient& store,
                       AuditLog& audit) {
  std::string since;
  std::string until;
  std::string page;
  std::string name;
  AuditRow row{.by = "operator " + call.caller.principal, .decision = "replay"};
  const Status read =
      ReadBody(call.request.body, {"since", "until", "page", "destination", "reason"},
               [&](BodyReader& reader) {
                 since = reader.ReadText("since", BodyReader::kOptional);
                 until = reader.ReadText("until", BodyReader::kOptional);
                 page = reader.ReadText("page", BodyReader::kOptional);
                 name = reader.ReadText("destination", BodyReader::kOptional);
                 row.why = reader.ReadText("reason", BodyReader::kRequired);
               });
  HF_CO_RETURN_IF_ERROR(read);
  Result<ListQuery> query = ParseTimeRange(since, until);
  HF_CO_RETURN_IF_ERROR(query);
  const Result<std::string> after = DecodePosition(page);
  HF_CO_RETURN_IF_ERROR(after);
  const Result<std::string> destination = co_await SelectDestination(store, settings, name);
  HF_CO_RETURN_IF_ERROR(destination);
  if (page.empty()) {
    row.why.insert(0, name.empty() ? "" : name + ": ");
    const Status audited = co_await audit.Append(kStoreAuditKey, row);
    HF_CO_RETURN_IF_ERROR(audited);
  }
  query->after = *after;
  query->limit = 500;
  const Result<ReplayedPage> replayed = co_await ReplayEvents(store, *query, *destination);
  HF_CO_RETURN_IF_ERROR(replayed);
  co_return JsonAnswer(JsonOut()("replayed", replayed->events)
                           .Maybe("next_page", EncodePosition(replayed->next))
                           .Take());
}

HandlerTask PostResend(ApiCall& call, const Settings& settings, StoreClient& store,
                       AuditLog& audit) {
  std::string name;
  std::string reason;
  const Status read =
      ReadBody(call.request.body, {"destination", "reason"}, [&](BodyReader& reader) {
        name = reader.ReadText("destination", BodyReader::kOptional);
        reason = reader.ReadText("reason", BodyReader::kRequired);
      });
  if (!read.ok()) {
    co_return read.error();
  }
  const Result<std::string> destination = co_await SelectDestination(store, settings, name);
  if (!destination.ok()) {
    co_return destination.error();
  }
  const Result<std::int64_t> count = co_await ResendEvents(
      store, audit, call.subject, call.caller.principal, reason, *destination);
  if (!count.ok()) {
    co_return count.error();
  }
  co_return JsonAnswer(JsonOut()("resent", *count).Take());
}

HandlerTask PostResumeDestination(ApiCall& call, const Settings& settings, StoreClient& store,
                                  AuditLog& audit) {
  const Result<DestinationDecision> decision = ReadDecision(call);
  HF_CO_RETURN_IF_ERROR(decision);
  Status status = co_await CheckKnown(store, settings, decision->name);
  HF_CO_RETURN_IF_ERROR(status);
  status = co_await ResumeDestination(store, audit, *decision);
  HF_CO_RETURN_IF_ERROR(status);
  co_return JsonAnswer(JsonOut()("destination", decision->name).Take());
}

HandlerTask PostDropDestination(ApiCall& call, const Settings& settings, StoreClient& store,
                                AuditLog& audit) {
  const Result<DestinationDecision> decision = ReadDecision(call);
  if (!decision.ok()) {
    co_return decision.error();
  }
  const std::vector<std::string>& configured = settings.destinations;
  if (std::find(configured.begin(), configured.end(), decision->name) != configured.end()) {
    co_return InvalidArgument(
        "destination", "one that is not configured",
        "the destination " + decision->name +
            " is still configured: remove it, and restart all instances first");
  }
  // A drop that was interrupted has left records of a name that is no longer known.
  const Status known = co_await CheckKnown(store, settings, decision->name);
  const Result<std::int64_t> dropped = co_await DropDestination(store, audit, *decision);
  if (!dropped.ok() || (*dropped == 0 && !known.ok())) {
    co_return dropped.ok() ? known.error() : dropped.error();
  }
  co_return JsonAnswer(JsonOut()("destination", decision->name)("dropped", *dropped).Take());
}

}  // namespace holdfast::orders
