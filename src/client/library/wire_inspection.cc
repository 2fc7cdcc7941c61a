#include "client/library/wire_inspection.h"

#include <utility>

#include "client/library/decode_parts.h"
#include "client/library/wire.h"
#include "common/base/text.h"
#include "holdfast/v1/admin.pb.h"
#include "holdfast/v1/inspection.pb.h"

namespace holdfast::client {
namespace {

template <typename Request>
Request BeginSearch(const Search& search) {
  Request request;
  request.set_namespace_(search.namespace_name);
  request.set_page_size(search.page_size);
  request.set_page_token(search.page_token);
  return request;
}

}  // namespace

RawRequest EncodeWhoAmI() {
  return Raw("/holdfast.v1.Inspection/WhoAmI", v1::WhoAmIRequest());
}

RawRequest EncodeSearchLocks(const LockSearch& search) {
  auto request = BeginSearch<v1::SearchLocksRequest>(search);
  request.set_prefix(search.prefix);
  request.set_owner(search.owner);
  request.set_host(search.host);
  request.set_contains(search.contains);
  request.set_order(static_cast<v1::SearchLocksRequest::Order>(search.order));
  request.set_elections(search.elections);
  request.set_session_number(search.session_number);
  return Raw("/holdfast.v1.Inspection/SearchLocks", request);
}

RawRequest EncodeListWaits(const Search& search) {
  return Raw("/holdfast.v1.Inspection/ListWaits", BeginSearch<v1::ListWaitsRequest>(search));
}

RawRequest EncodeListSessions(const SessionSearch& search) {
  auto request = BeginSearch<v1::ListSessionsRequest>(search);
  request.set_owner(search.owner);
  request.set_agents(search.agents);
  request.set_session_fp(search.session_fp);
  return Raw("/holdfast.v1.Inspection/ListSessions", request);
}

RawRequest EncodeListLeaderChanges() {
  return Raw("/holdfast.v1.Inspection/ListLeaderChanges", v1::ListLeaderChangesRequest());
}

Result<CallerInfo> DecodeCaller(std::string_view body) {
  v1::WhoAmIResponse from;
  if (!Parse(body, from)) {
    return Unreadable("WhoAmI");
  }
  CallerInfo caller{.principal = from.principal(),
                    .role = Lower(v1::WhoAmIResponse::Role_Name(from.role())),
                    .namespaces = {from.namespaces().begin(), from.namespaces().end()},
                    .allow = {}};
  for (const v1::WhoAmIResponse::Right& right : from.allow()) {
    caller.allow.push_back({right.prefix(), right.may_lock()});
  }
  return caller;
}

Result<SearchPage<FoundLock>> DecodeFoundLocks(std::string_view body) {
  v1::SearchLocksResponse from;
  if (!Parse(body, from)) {
    return Unreadable("SearchLocks");
  }
  SearchPage<FoundLock> page{{}, from.next_page_token()};
  for (const v1::SearchLocksResponse::Lock& lock : from.locks()) {
    page.rows.push_back({lock.namespace_(),
                         {.resource = lock.resource(),
                          .state = EnumOrUnspecified(lock.state(), ResourceState::kInDelay),
                          .holder = HolderIn(lock),
                          .queue_length = lock.queue_length(),
                          .sharing = SharingIn(lock)},
                         lock.value(),
                         ProcessIn(lock.holder()),
                         lock.has_match(),
                         lock.match().has_waiter() ? std::optional(WaiterOf(lock.match().waiter()))
                                                   : std::nullopt});
  }
  return page;
}

Result<SearchPage<FoundWait>> DecodeFoundWaits(std::string_view body) {
  v1::ListWaitsResponse from;
  if (!Parse(body, from)) {
    return Unreadable("ListWaits");
  }
  SearchPage<FoundWait> page{{}, from.next_page_token()};
  for (const v1::ListWaitsResponse::Wait& wait : from.waits()) {
    page.rows.push_back({wait.namespace_(), wait.resource(), WaiterOf(wait.waiter()),
                         ProcessIn(wait.waiter()), wait.holder_owner(), wait.queue_length(),
                         SharingIn(wait)});
  }
  return page;
}

Result<SearchPage<FoundSession>> DecodeFoundSessions(std::string_view body) {
  v1::ListSessionsResponse from;
  if (!Parse(body, from)) {
    return Unreadable("ListSessions");
  }
  SearchPage<FoundSession> page{{}, from.next_page_token()};
  for (const v1::ListSessionsResponse::Session& session : from.sessions()) {
    page.rows.push_back({session.namespace_(), session.session_number(), session.session_fp(),
                         session.owner(), session.principal(), DurationOf(session.ttl()),
                         DurationOf(session.remaining()), session.holds(), session.waits()});
  }
  return page;
}

Result<std::vector<LeaderChange>> DecodeLeaderChanges(std::string_view body) {
  v1::ListLeaderChangesResponse from;
  if (!Parse(body, from)) {
    return Unreadable("ListLeaderChanges");
  }
  std::vector<LeaderChange> changes;
  for (const v1::LeaderChange& change : from.changes()) {
    changes.push_back({change.epoch(), TimeOf(change.at()),
                       v1::LeaderChange::Cause_Name(change.cause()), change.from_node(),
                       change.to_node(), change.principal(), change.reason()});
  }
  return changes;
}

Result<DetailedDescription> DecodeDetailedDescription(std::string_view body) {
  v1::DescribeResponse from;
  Result<DescribeResult> lock = DecodeDescribe(body);
  if (!lock.ok() || !Parse(body, from)) {
    return lock.ok() ? Unreadable("describe") : lock.error();
  }
  return DetailedDescription{
      std::move(*lock), ProcessIn(from.holder()), from.holder().break_reason(),
      from.has_last_success() ? std::optional(RunRecordOf(from.last_success())) : std::nullopt};
}

Result<StatusWithAlarms> DecodeStatusWithAlarms(std::string_view body) {
  v1::GetStatusResponse from;
  Result<DetailedStatus> detailed = DecodeDetailedStatus(body);
  if (!detailed.ok() || !Parse(body, from)) {
    return detailed.ok() ? Unreadable("status") : detailed.error();
  }
  StatusWithAlarms status{std::move(*detailed), {}};
  for (const v1::Alarm& alarm : from.alarms()) {
    status.alarms.push_back({alarm.code(), alarm.subject(), alarm.message(), alarm.next_step()});
  }
  return status;
}

}  // namespace holdfast::client
