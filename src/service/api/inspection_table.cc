// The API methods of proto/holdfast/v1/inspection.proto, which operators use to look at a service.
#include <numeric>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "common/base/archive.h"
#include "holdfast/v1/inspection.pb.h"
#include "service/api/any_verb.h"
#include "service/api/fields.h"
#include "service/core/inspection/fields.h"
#include "service/engine/runner.h"
#include "service/observe/telemetry.h"

namespace holdfast::api {
namespace {

using google::protobuf::Message;

// The searches.

// Only a search for words has a waiter in its cursor. The page tokens of all others leave it out.
template <typename Archiver, typename Cursor>
void ArchivePageToken(Archiver& archive, Cursor& cursor) {
  archive(cursor.name_space, cursor.resource, cursor.position, cursor.slot, cursor.slot_token);
  if (Archiver::kReading || cursor.waiter != 0) {
    archive.Later(cursor.waiter);
  }
}

template <typename Request>
void ReadSearch(const Request& request, FieldReader& reader, core::Search& search) {
  search.only_namespace = request.namespace_();
  search.page_size = request.page_size();
  search.contains = request.contains();
  if (request.page_token().empty()) {
    return;
  }
  std::string bytes;
  const bool is_base64 = absl::WebSafeBase64Unescape(request.page_token(), &bytes);
  ByteReader in(bytes);
  ArchiveReader archive(in);
  ArchivePageToken(archive, search.from.emplace());
  reader.Require(is_base64 && in.ok() && in.AtEnd(), "page_token",
                 "next_page_token of the previous page", "was not issued by this service");
}

void PrepareSearch(const Surroundings& /*server*/, const Caller& caller, const Message& /*request*/,
                   EngineRequest& engine_request) {
  auth::LimitSearch(caller, engine_request);
}

void WriteWaiterWithProcess(const core::WaiterView& waiter,
                            const std::vector<core::MetadataEntry>& metadata, v1::Waiter& out) {
  WriteWaiter(waiter, out);
  for (const core::MetadataEntry& entry : metadata) {
    if (const auto process = core::ProcessIn(entry)) {
      WriteProcess(*process, *out.mutable_process());
    }
  }
}

void AddRow(const v1::SearchLocksRequest& request, const core::LockRow& row,
            v1::SearchLocksResponse& response) {
  v1::SearchLocksResponse::Lock& out = *response.add_locks();
  out.set_namespace_(row.name_space);
  out.set_resource(row.lock.resource);
  out.set_name(ReadableLockName(row.lock.resource));
  out.set_state(static_cast<v1::DescribeResponse::State>(row.lock.state));
  if (row.lock.holder != nullptr) {
    WriteHolder(*row.lock.holder, *out.mutable_holder());
  }
  out.set_queue_length(row.lock.queue_length);
  out.set_value(row.lock.value);
  WriteSharing(row.lock.sharing, out);
  if (!request.contains().empty()) {
    v1::SearchLocksResponse::Match& match = *out.mutable_match();
    if (row.matching_waiter.has_value()) {
      WriteWaiterWithProcess(*row.matching_waiter, row.waiter_metadata, *match.mutable_waiter());
    }
  }
}

void AddRow(const v1::ListWaitsRequest& /*request*/, const core::WaitRow& row,
            v1::ListWaitsResponse& response) {
  v1::ListWaitsResponse::Wait& out = *response.add_waits();
  out.set_namespace_(row.name_space);
  out.set_resource(row.resource);
  out.set_name(ReadableLockName(row.resource));
  WriteWaiterWithProcess(row.waiter, row.metadata, *out.mutable_waiter());
  out.set_holder_owner(row.holder_owner);
  out.set_queue_length(row.queue_length);
  WriteSharing(row.sharing, out);
}

void AddRow(const v1::ListSessionsRequest& /*request*/, const core::SessionRow& row,
            v1::ListSessionsResponse& response) {
  v1::ListSessionsResponse::Session& out = *response.add_sessions();
  out.set_namespace_(row.name_space);
  out.set_session_number(row.number);
  out.set_session_fp(row.fingerprint);
  out.set_owner(row.owner);
  out.set_principal(row.principal);
  out.set_agent(row.owner.starts_with(core::kAgentOwnerPrefix));
  WriteDuration(row.ttl, *out.mutable_ttl());
  WriteDuration(row.remaining, *out.mutable_remaining());
  out.set_holds(row.holds);
  out.set_waits(row.waits);
}

template <typename Row, typename Request, typename Response>
Status WriteSearchPage(const Request& request, engine::Reply& reply, Response& response) {
  const auto page = ViewOf<core::PageView<Row>>(reply, request.namespace_(), "a search");
  if (!page.ok()) {
    Error error = page.error();
    if (error.code == ErrorCode::kNotFound && !core::DomainOf(request.namespace_()).empty()) {
      error.message += " in this region; a search covers only the domains that the region owns";
    }
    return error;
  }
  for (const Row& row : (*page)->rows) {
    AddRow(request, row, response);
  }
  if ((*page)->next.has_value()) {
    ByteWriter bytes;
    ArchiveWriter archive(bytes);
    ArchivePageToken(archive, *(*page)->next);
    response.set_next_page_token(absl::WebSafeBase64Escape(bytes.Take()));
  }
  return {};
}

Result<EngineRequest> ReadSearchLocks(v1::SearchLocksRequest& request,
                                      const std::string& /*principal*/) {
  static_assert(v1::SearchLocksRequest::Order_MAX ==
                static_cast<int>(core::LockOrder::kQueueLength));
  FieldReader reader;
  const bool is_order = v1::SearchLocksRequest::Order_IsValid(request.order());
  reader.Require(is_order, "order", "NAME, AGE or QUEUE_LENGTH", "is not a known order");
  core::SearchLocks search;
  ReadSearch(request, reader, search);
  search.prefix = EscapedLockPrefix(request.prefix());
  search.owner = request.owner();
  search.host = request.host();
  search.order = is_order ? static_cast<core::LockOrder>(request.order()) : search.order;
  search.elections = request.elections();
  search.session_number = request.session_number();
  return reader.Finish(core::Query(std::move(search)));
}

Result<EngineRequest> ReadListWaits(v1::ListWaitsRequest& request,
                                    const std::string& /*principal*/) {
  FieldReader reader;
  core::ListWaits search;
  ReadSearch(request, reader, search);
  search.host = request.host();
  search.session_number = request.session_number();
  return reader.Finish(core::Query(std::move(search)));
}

Result<EngineRequest> ReadListSessions(v1::ListSessionsRequest& request,
                                       const std::string& /*principal*/) {
  FieldReader reader;
  core::ListSessions search;
  ReadSearch(request, reader, search);
  search.owner = request.owner();
  search.agents = request.agents();
  search.fingerprint = request.session_fp();
  search.session_number = request.session_number();
  return reader.Finish(core::Query(std::move(search)));
}

constexpr Verb<v1::SearchLocksRequest, v1::SearchLocksResponse> kSearchLocks{
    "SearchLocks", Access::kUser, ReadSearchLocks, WriteSearchPage<core::LockRow>};
constexpr Verb<v1::ListWaitsRequest, v1::ListWaitsResponse> kListWaits{
    "ListWaits", Access::kUser, ReadListWaits, WriteSearchPage<core::WaitRow>};
constexpr Verb<v1::ListSessionsRequest, v1::ListSessionsResponse> kListSessions{
    "ListSessions", Access::kUser, ReadListSessions, WriteSearchPage<core::SessionRow>};

// The methods that need nothing from the state. Every method sends a request to the engine, so
// these send the cheapest one and ignore its reply.

template <typename Request, typename Response>
constexpr Verb<Request, Response> StatelessVerb(const char* name) {
  return {name, Access::kUser,
          [](Request& /*request*/, const std::string& /*principal*/) -> Result<EngineRequest> {
            return EngineRequest(core::Query(core::GetCounts{}));
          },
          [](const Request& /*request*/, engine::Reply& /*reply*/, Response& /*response*/) {
            return Status();
          }};
}

constexpr auto kWhoAmI = StatelessVerb<v1::WhoAmIRequest, v1::WhoAmIResponse>("WhoAmI");
constexpr auto kListLeaderChanges =
    StatelessVerb<v1::ListLeaderChangesRequest, v1::ListLeaderChangesResponse>("ListLeaderChanges");
constexpr auto kGetActivity =
    StatelessVerb<v1::GetActivityRequest, v1::GetActivityResponse>("GetActivity");

void WriteCaller(const Surroundings& server, const Caller& caller, const Message& /*request*/,
                 Message& response) {
  auto& out = dynamic_cast<v1::WhoAmIResponse&>(response);
  out.set_principal(caller.principal);
  out.set_audit_log(server.has_audit_log);
  out.set_role(caller.role == Role::kAdmin  ? v1::WhoAmIResponse::ADMIN
               : caller.role == Role::kUser ? v1::WhoAmIResponse::USER
                                            : v1::WhoAmIResponse::READER);
  out.mutable_namespaces()->Assign(caller.namespaces.begin(), caller.namespaces.end());
  for (const Right& right : caller.allow) {
    v1::WhoAmIResponse::Right& row = *out.add_allow();
    row.set_prefix(right.prefix);
    row.set_may_lock(right.locks && caller.role != Role::kReader);
  }
}

void WriteLeaderChanges(const Surroundings& server, const Caller& /*caller*/,
                        const Message& /*request*/, Message& response) {
  const engine::MemberStatus member = server.runner.Stats().member.value_or(engine::MemberStatus{});
  for (const journal::etcd::LeaderChange& change : member.leader_changes) {
    v1::LeaderChange& row = *dynamic_cast<v1::ListLeaderChangesResponse&>(response).add_changes();
    v1::LeaderChange::Cause cause = v1::LeaderChange::CAUSE_UNSPECIFIED;
    // A later release may know more causes.
    std::ignore = v1::LeaderChange::Cause_Parse(change.cause.name, &cause);
    row.set_epoch(change.epoch);
    WriteTime(change.at, *row.mutable_at());
    row.set_cause(cause);
    row.set_from_node(change.from);
    row.set_to_node(change.to);
    row.set_principal(change.cause.principal);
    row.set_reason(change.cause.reason);
  }
}

void WriteActivity(const Surroundings& server, const Caller& caller, const Message& /*request*/,
                   Message& response) {
  constexpr int kThrottledShown = 20;
  auto& out = dynamic_cast<v1::GetActivityResponse&>(response);
  const engine::RunnerStats stats = server.runner.Stats();
  WriteDuration(server.clock.Now() - stats.started_at, *out.mutable_uptime());
  if (stats.member.has_value()) {
    out.set_node(stats.member->name);
  }
  const observe::TelemetryCounts counts = server.telemetry.Counts();
  const auto ended_by = [&](core::Cause cause) {
    return counts.leases_ended[static_cast<std::size_t>(cause)];
  };
  out.set_commands(counts.commands);
  out.set_grants(std::accumulate(counts.grants.begin(), counts.grants.end(), std::uint64_t{0}));
  out.set_waits(counts.waits);
  out.set_expiries(ended_by(core::Cause::kExpired) + ended_by(core::Cause::kSessionExpired));
  const HistogramData latency = server.telemetry.CommandLatencies();
  out.mutable_latency_bounds_seconds()->Assign(latency.bounds.begin(), latency.bounds.end());
  out.mutable_latency_counts()->Assign(latency.counts.begin(), latency.counts.end());
  for (const auto& tenant : server.telemetry.throttled().List()) {
    // As for sessions, an `allow` list limits the caller to its own refusals.
    if (out.throttled_size() < kThrottledShown && MayUse(caller, tenant.name_space) &&
        (caller.allow.empty() || tenant.principal == caller.principal)) {
      v1::GetActivityResponse::Throttled& row = *out.add_throttled();
      row.set_namespace_(tenant.name_space);
      row.set_principal(tenant.principal);
      row.set_cause(tenant.cause);
      row.set_refusals_per_second(tenant.refusals_per_second);
    }
  }
}

AnyVerb AsSearch(AnyVerb verb) {
  verb.prepare = PrepareSearch;
  return verb;
}

AnyVerb CompletedBy(AnyVerb verb, decltype(AnyVerb::complete) complete) {
  verb.complete = complete;
  return verb;
}

Row InspectionRow(const AnyVerb& verb, const char* rpc, const char* path) {
  return {
      verb, rpc, path, Http::kGetOrPost, nullptr, "operators inspect a service over gRPC and HTTP"};
}

}  // namespace

std::vector<Row> InspectionTable() {
  return {
      InspectionRow(AsSearch(AnyVerbOf<kSearchLocks>()), "holdfast.v1.Inspection.SearchLocks",
                    "/v1/locks/search"),
      InspectionRow(AsSearch(AnyVerbOf<kListWaits>()), "holdfast.v1.Inspection.ListWaits",
                    "/v1/locks/waits"),
      InspectionRow(AsSearch(AnyVerbOf<kListSessions>()), "holdfast.v1.Inspection.ListSessions",
                    "/v1/sessions/list"),
      InspectionRow(CompletedBy(AnyVerbOf<kWhoAmI>(), WriteCaller), "holdfast.v1.Inspection.WhoAmI",
                    "/v1/whoami"),
      InspectionRow(CompletedBy(AnyVerbOf<kListLeaderChanges>(), WriteLeaderChanges),
                    "holdfast.v1.Inspection.ListLeaderChanges", "/v1/leader-changes"),
      InspectionRow(CompletedBy(AnyVerbOf<kGetActivity>(), WriteActivity),
                    "holdfast.v1.Inspection.GetActivity", "/v1/activity"),
  };
}

}  // namespace holdfast::api
