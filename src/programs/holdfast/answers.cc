#include "programs/holdfast/answers.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>
#include <fmt/ranges.h>

#include "common/base/id.h"
#include "common/base/lock_name.h"
#include "common/base/overloaded.h"
#include "common/base/time_text.h"
#include "programs/holdfast/inspection_output.h"
#include "programs/holdfast/sharing_output.h"

namespace holdfast::cli {
namespace {

Object MetadataOf(const std::map<std::string, std::string>& metadata) {
  Object object;
  for (const auto& [key, value] : metadata) {
    object.push_back({key, value});
  }
  return object;
}

Object HolderOf(const client::Holder& holder) {
  Object object = {{"owner", holder.owner},
                   {"principal", holder.principal},
                   {"fencing_token", Token(holder.fencing_token)},
                   {"lease_fp", holder.lease_fp},
                   {"held_for_ms", ToMillis(holder.held_for)},
                   {"lease_left_ms", ToMillis(holder.lease_left)},
                   {"since", FormatRfc3339(holder.since)},
                   {"provisional", holder.provisional},
                   {"revoking", holder.revoking},
                   {"session_fp", holder.on_session_fp},
                   {"metadata", MetadataOf(holder.metadata)}};
  AppendShare(holder.shared, holder.slot, object);
  return object;
}

Object DetailedHolderOf(const client::Holder& holder) {
  Object object = HolderOf(holder);
  AppendProcess(holder.process, object);
  if (!holder.break_reason.empty()) {
    object.push_back({"break_reason", holder.break_reason});
  }
  return object;
}

// Returns the columns that fit a table of several holders.
Object HolderRowOf(const client::Holder& holder) {
  Object row = {{"owner", holder.owner},
                {"fencing_token", Token(holder.fencing_token)},
                {"held_for_ms", ToMillis(holder.held_for)},
                {"lease_left_ms", ToMillis(holder.lease_left)},
                {"revoking", holder.revoking}};
  AppendShareCells(Format::kText, holder.shared, holder.slot, row);
  std::erase_if(row, [](const Field& field) { return field.key == "shared"; });  // They all are.
  if (holder.process.has_value()) {
    AppendProcessCell(Format::kText, holder.process, row);
  }
  return row;
}

void AppendHolders(Format format, const std::vector<client::Holder>& holders, bool has_more,
                   Object& object) {
  std::vector<Object> rows(holders.size());
  std::transform(holders.begin(), holders.end(), rows.begin(),
                 format == Format::kJson ? DetailedHolderOf : HolderRowOf);
  object.push_back({"holders", std::move(rows)});
  if (format == Format::kJson) {
    object.push_back({"more_holders", has_more});
  } else if (has_more) {
    object.push_back({"more_holders", "`holdfast describe --all-holders` lists all of them"});
  }
}

// Text shows the modes and the blocking waiter only if the lock or a waiter is shared.
std::vector<Object> QueueOf(Format format, const client::DescribeResult& lock) {
  const bool is_shared =
      lock.sharing.has_value() ||
      std::any_of(lock.queue.begin(), lock.queue.end(),
                  [](const client::Waiter& waiter) { return waiter.shared.has_value(); });
  std::vector<Object> queue;
  for (const client::Waiter& waiter : lock.queue) {
    queue.push_back({{"owner", waiter.owner},
                     {"principal", waiter.principal},
                     {"waiting_for_ms", ToMillis(waiter.waiting_for)},
                     {"wait_left_ms", ToMillis(waiter.wait_left)},
                     {"detached", waiter.detached},
                     {"blocks_queue", waiter.blocks_queue, /*json_only=*/!is_shared}});
    if (format == Format::kText && is_shared && !waiter.shared.has_value()) {
      queue.back().push_back({"shared", false});
    }
    AppendShareCells(format, waiter.shared, std::nullopt, queue.back());
  }
  return queue;
}

void Append(Object& object, Object more) {
  for (Field& field : more) {
    object.push_back(std::move(field));
  }
}

void AppendCause(Object& object, client::Cause cause) {
  if (cause != client::Cause::kUnspecified) {
    object.push_back({"cause", Name(cause)});
  }
}

Object GrantOf(const client::Grant& grant) {
  return {{"lease_id", grant.lease_id},
          {"lease_fp", grant.lease_fp},
          {"fencing_token", Token(grant.fencing_token)},
          {"ttl_ms", ToMillis(grant.ttl)},
          {"remaining_ms", ToMillis(grant.remaining)},
          {"guarantee", Name(grant.guarantee)},
          {"expires_at", FormatRfc3339(grant.expires_at)}};
}

Object RefusalOf(const client::Refusal& refusal) {
  Object object;
  if (refusal.holder.has_value()) {
    object.push_back(
        {"holder", HolderOf(*refusal.holder), /*json_only=*/refusal.sharing.has_value()});
  }
  AppendSharing(refusal.sharing, object);
  object.push_back({"queue_length", refusal.queue_length});
  if (refusal.retry_after.has_value()) {
    object.push_back({"retry_after_ms", ToMillis(*refusal.retry_after)});
  }
  AppendCause(object, refusal.cause);
  if (!refusal.limit.empty()) {
    object.push_back({"limit", refusal.limit});
  }
  return object;
}

}  // namespace

Field NameField(const std::string& resource) {
  return {.key = "name", .value = ReadableLockName(resource), .json_only = true};
}

Object AcquireAnswer(const client::AcquireResult& result) {
  const client::Refusal* refusal = result.refused();
  Object answer = {{"outcome", refusal != nullptr ? Name(refusal->code) : "GRANTED"},
                   {"resource", result.resource},
                   NameField(result.resource),
                   {"request_id", result.request_id}};
  Append(answer, refusal != nullptr ? RefusalOf(*refusal) : GrantOf(*result.granted()));
  if (refusal == nullptr) {
    answer.push_back({"fence", result.fence()});
    AppendShare(result.granted()->shared, result.granted()->slot, answer);
    if (result.granted()->slot.has_value()) {
      answer.push_back({"slot_fence", result.slot_fence()});
    }
  }
  return answer;
}

Object WithHome(Object answer, const std::optional<client::Home>& home) {
  if (home.has_value()) {
    Append(answer, {{"domain", home->domain}, {"region", home->region}});
  }
  return answer;
}

std::string InWords(const std::string& resource, const client::AcquireRequest& request,
                    const client::Refusal& refusal) {
  const std::string name = ReadableLockName(resource);
  const std::string later =
      refusal.retry_after.has_value() ? ShowDuration(*refusal.retry_after) : std::string();
  const bool held = refusal.code == client::RefusalCode::kHeld;
  if (held || refusal.code == client::RefusalCode::kWaitTimeout) {
    const char* ending = held ? "; use --wait TIME to wait for it" : ", and the wait timed out";
    if (refusal.sharing.has_value()) {
      return fmt::format("{} {}{}", name, WhySharedLockIsBusy(request, refusal), ending);
    }
    std::string who = "another client";
    if (refusal.holder.has_value()) {
      const client::Holder& holder = *refusal.holder;
      who = !holder.owner.empty()       ? holder.owner
            : !holder.principal.empty() ? holder.principal
                                        : "lease " + holder.lease_fp;
      who += fmt::format(" for {}, token {}", ShowDuration(holder.held_for), holder.fencing_token);
    }
    return fmt::format("{} is held by {}{}", name, who, ending);
  }
  if (refusal.code == client::RefusalCode::kDelayed) {
    return fmt::format(
        "{} is in its lock-delay for another {}, because its last holder did not release it; use "
        "--wait TIME to wait for it",
        name, later);
  }
  if (refusal.code == client::RefusalCode::kGrantsBlocked) {
    return fmt::format(
        "no lock is granted for another {}, until all old leases have expired; this happens after "
        "a recovery, or when a domain moves to another region",
        later);
  }
  if (refusal.code == client::RefusalCode::kCancelled) {
    return "the request for " + name + " was cancelled";
  }
  if (!refusal.limit.empty()) {
    return fmt::format("{} cannot accept more requests now: {}", name, refusal.limit);
  }
  return ToLine(AcquireAnswer({resource, {}, refusal, {}}));
}

Object RenewAnswer(const client::RenewResult& result, const std::string& lease_id) {
  Object answer = {{"outcome", result.renewed() != nullptr ? "RENEWED" : "NOT_RENEWED"},
                   {"resource", result.resource},
                   {"lease_fp", Fingerprint(lease_id)}};
  if (const client::Renewed* renewed = result.renewed()) {
    Append(answer,
           {{"ttl_ms", ToMillis(renewed->ttl)}, {"remaining_ms", ToMillis(renewed->remaining)}});
    return answer;
  }
  const client::NotRenewed& refusal = *result.not_renewed();
  AppendCause(answer, refusal.cause);
  Append(answer, {{"remaining_ms", ToMillis(refusal.remaining)}, {"reason", refusal.reason}});
  return answer;
}

Object ReleaseAnswer(const client::ReleaseResult& result, const std::string& lease_id) {
  Object answer = {{"released", result.released},
                   {"resource", result.resource},
                   {"lease_fp", Fingerprint(lease_id)}};
  if (!result.released) {
    AppendCause(answer, result.cause);
  }
  return answer;
}

Object BreakAnswer(Format format, const client::BreakResult& result, bool is_for_all) {
  Object answer = {{"outcome", Name(result.outcome)}, {"resource", result.resource}};
  if (result.holder.has_value()) {
    answer.push_back(
        {"holder", HolderOf(*result.holder), /*json_only=*/result.sharing.has_value()});
  }
  if (result.sharing.has_value()) {
    AppendSharing(result.sharing, answer);
    AppendHolders(format, result.holders,
                  is_for_all && result.holders.size() < result.sharing->holders, answer);
  }
  answer.push_back({"next_owner", result.next_owner});
  return answer;
}

Object DescribeAnswer(Format format, const client::DescribeResult& result, bool has_more_holders) {
  Object answer = {{"resource", result.resource},
                   NameField(result.resource),
                   {"namespace", result.namespace_name},
                   {"state", Name(result.state)},
                   {"guarantee", Name(result.guarantee)}};
  const bool is_shared = result.sharing.has_value();
  if (result.mode != client::LockMode::kUnspecified) {
    answer.push_back({"mode", Name(result.mode), /*json_only=*/!is_shared});
  }
  if (result.holder.has_value()) {
    answer.push_back({"holder", DetailedHolderOf(*result.holder), /*json_only=*/is_shared});
  }
  if (is_shared) {
    AppendSharing(result.sharing, answer);
    AppendHolders(format, result.holders, has_more_holders, answer);
  }
  if (result.state == client::ResourceState::kInDelay) {
    answer.push_back({"delay_left_ms", ToMillis(result.delay_left)});
  }
  std::vector<Object> transitions;
  for (const client::Transition& transition : result.transitions) {
    transitions.push_back({{"at", FormatRfc3339(transition.at)},
                           {"cause", Name(transition.cause)},
                           {"fencing_token", Token(transition.fencing_token)},
                           {"owner", transition.owner},
                           {"reason", transition.reason},
                           {"index", transition.index}});
    if (transition.holders.has_value()) {
      transitions.back().push_back({"holders", *transition.holders});
    }
  }
  Append(answer, {{"value", result.value},
                  {"queue_length", result.queue_length},
                  {"queue", QueueOf(format, result)},
                  {"transitions", std::move(transitions)},
                  {"index", result.index}});
  return answer;
}

Object RunFields(const client::RunRecord& record) {
  return {{"key", record.run.key},
          {"succeeded_at", FormatRfc3339(record.run.succeeded_at)},
          {"owner", record.run.owner},
          {"fencing_token", Token(record.run.fencing_token)},
          {"remaining_ms", ToMillis(record.remaining)}};
}

Object ListRow(Format format, const client::ListItem& item) {
  Object row = {{"resource", item.resource},
                NameField(item.resource),
                {"state", Name(item.state)},
                {"queue_length", item.queue_length}};
  if (item.holder.has_value()) {
    const client::Holder& holder = *item.holder;
    Append(row, {{"owner", holder.owner},
                 {"principal", holder.principal},
                 {"fencing_token", Token(holder.fencing_token)},
                 {"lease_fp", holder.lease_fp},
                 {"held_for_ms", ToMillis(holder.held_for)},
                 {"lease_left_ms", ToMillis(holder.lease_left)},
                 {"revoking", holder.revoking}});
  }
  AppendSharingCell(format, item.sharing, row);
  return row;
}

Object WatchLine(Format format, const client::WatchItem& item) {
  return std::visit(Overloaded{
                        [](const client::WatchStarted& started) -> Object {
                          return {{"kind", "STARTED"}, {"resource", ""}, {"index", started.index}};
                        },
                        [](const client::WatchGap& gap) -> Object {
                          return {{"kind", "GAP"},
                                  {"resource", ""},
                                  {"index", gap.index},
                                  {"reason",
                                   "events were lost: read the current state again; the following "
                                   "events are complete"}};
                        },
                        [format](const client::WatchEvent& event) -> Object {
                          Object line = {{"kind", Name(event.kind)},
                                         {"resource", event.resource},
                                         NameField(event.resource)};
                          if (event.fencing_token != 0) {
                            line.push_back({"fencing_token", Token(event.fencing_token)});
                          }
                          line.push_back({"owner", event.owner});
                          AppendCause(line, event.cause);
                          if (event.mode != client::LockMode::kUnspecified) {
                            line.push_back({"mode", Name(event.mode), /*json_only=*/true});
                          }
                          AppendShareCells(format, event.shared, event.slot, line);
                          if (event.holders.has_value()) {
                            line.push_back({"holders", *event.holders});
                          }
                          Append(line, {{"value", event.value},
                                        {"reason", event.reason},
                                        {"at", FormatRfc3339(event.at)},
                                        {"index", event.index}});
                          return line;
                        },
                    },
                    item);
}

Object OpenSessionAnswer(const client::OpenSessionResult& result) {
  if (const client::SessionOpened* opened = result.opened()) {
    return {{"outcome", "OPENED"},
            {"request_id", result.request_id},
            {"session_id", opened->session_id},
            {"session_fp", opened->session_fp},
            {"ttl_ms", ToMillis(opened->ttl)},
            {"remaining_ms", ToMillis(opened->remaining)}};
  }
  return {{"outcome", Name(result.refused()->reason)},
          {"request_id", result.request_id},
          {"limit", result.refused()->limit}};
}

Object SessionAnswer(const client::SessionDescription& session) {
  Object answer = {{"alive", session.alive},          {"owner", session.owner},
                   {"ttl_ms", ToMillis(session.ttl)}, {"remaining_ms", ToMillis(session.remaining)},
                   {"holds", session.holds},          {"waits", session.waits}};
  AppendCause(answer, session.cause);
  return answer;
}

Object LeaderAnswer(const std::string& resource, const client::LeaderInfo& leader) {
  Object answer = {{"resource", EscapedLockName(resource)}, {"vacant", leader.vacant}};
  if (!leader.vacant) {
    Append(answer, {{"value", leader.value},
                    {"fencing_token", Token(leader.fencing_token)},
                    {"owner", leader.owner},
                    {"since", FormatRfc3339(leader.since)},
                    {"lease_left_ms", ToMillis(leader.lease_left)}});
  }
  answer.push_back({"index", leader.index});
  return answer;
}

Object LeaderRow(const std::string& resource, const client::LeaderInfo& leader) {
  Object row = LeaderAnswer(resource, leader);
  const auto index = static_cast<std::ptrdiff_t>(leader.vacant ? 1 : 2);
  row.erase(row.begin() + 1, row.begin() + 1 + index);
  row.insert(row.begin() + 1, {"leader", leader.vacant ? "vacant" : leader.value});
  return row;
}

Object PolicyAnswer(const client::Policy& policy) {
  Object answer;
  if (policy.protection != client::Guarantee::kUnspecified) {
    answer.push_back({"protection", Name(policy.protection)});
  }
  ForEachPolicyField(
      [&answer]<typename T>(const PolicyField<T>& field, const std::optional<T>& value) {
        if (!value.has_value()) {
          return;
        }
        if constexpr (std::is_same_v<T, Duration>) {
          answer.push_back({JsonKeyOf(field), ToMillis(*value)});
        } else {
          answer.push_back({JsonKeyOf(field), *value});
        }
      },
      policy);
  return answer;
}

Object NamespaceAnswer(const client::NamespaceResult& result) {
  Object answer = {{"outcome", Name(result.outcome)}, {"namespace", result.name}};
  Object policy = PolicyAnswer(result.policy);
  if (result.outcome == client::NamespaceOutcome::kOk && !policy.empty()) {
    answer.push_back({"policy", std::move(policy)});
  }
  return answer;
}

Object NamespacesAnswer(const std::vector<client::NamespaceResult>& all) {
  std::vector<Object> rows;
  for (const client::NamespaceResult& item : all) {
    Object row = {{"namespace", item.name}};
    Append(row, PolicyAnswer(item.policy));
    rows.push_back(std::move(row));
  }
  return {{"namespaces", std::move(rows)}};
}

Object NodeAnswer(const client::DetailedStatus& detailed) {
  const client::NodeStatus& node = *detailed.status.node;
  std::vector<Object> peers;
  for (std::size_t i = 0; i < node.nodes.size(); ++i) {
    const client::PeerStatus& peer = node.nodes[i];
    peers.push_back({{"name", peer.name},
                     {"address", peer.address},
                     {"client_address", detailed.client_addresses[i]},
                     {"zone", peer.zone},
                     {"alive", peer.alive},
                     {"index", peer.index},
                     {"snapshot_index", peer.snapshot_index}});
  }
  std::vector<Object> etcd;
  for (std::size_t i = 0; i < node.etcd.size(); ++i) {
    const client::EtcdStatus& endpoint = node.etcd[i];
    etcd.push_back({{"endpoint", endpoint.endpoint},
                    {"answers", endpoint.answers},
                    {"leads", endpoint.leads},
                    {"version", endpoint.version},
                    {"db_bytes", endpoint.db_bytes},
                    {"db_bytes_in_use", endpoint.db_bytes_in_use},
                    {"reports", fmt::format("{}", fmt::join(endpoint.reports, "; "))},
                    {"problem", endpoint.problem},
                    {"advice", detailed.etcd_advice[i]}});
  }
  return {{"name", node.name},
          {"leader", node.leader},
          {"leader_address", node.leader_address},
          {"phi", fmt::format("{:.1f}", node.phi)},
          {"phi_value", node.phi},
          {"etcd_answers", node.etcd_answers},
          {"takeovers", node.takeovers},
          {"unknown_appends", node.unknown_appends},
          {"relists", node.relists},
          {"nodes", peers},
          {"etcd", std::move(etcd)},
          {"etcd_quota_bytes", node.etcd_quota_bytes},
          {"etcd_full", node.etcd_full}};
}

Object StatusAnswer(const client::DetailedStatus& detailed) {
  const client::ServiceStatus& status = detailed.status;
  Object answer = {{"version", status.version},
                   {"build", detailed.build},
                   {"time_zones_version", detailed.time_zones_version},
                   {"role", status.role},
                   {"accepting_writes", status.accepting_writes},
                   {"problem", detailed.problem},
                   {"grants_blocked_for_ms", ToMillis(status.grants_blocked_for)},
                   {"uptime_ms", ToMillis(status.uptime)},
                   {"state_time_ms", ToMillis(status.state_time)},
                   {"epoch", status.epoch},
                   {"index", status.index},
                   {"feature_level", status.feature_level},
                   {"fencing_token", Token(status.fencing_token)},
                   {"resources", status.resources},
                   {"holds", status.holds},
                   {"waiters", status.waiters},
                   {"sessions", status.sessions},
                   {"request_ids", status.request_ids},
                   {"queue_depth", status.queue_depth},
                   {"expiry_lag_ms", ToMillis(status.expiry_lag)},
                   {"batches", status.batches},
                   {"operations", status.operations},
                   {"syncs", status.syncs},
                   {"journal_first_index", status.journal_first_index},
                   {"snapshot_index", status.snapshot_index},
                   {"snapshot_age_ms", ToMillis(status.snapshot_age)},
                   {"shadow_lag", status.shadow_lag},
                   {"recommended_ttl_min_ms", ToMillis(status.recommended_ttl_min)}};
  if (status.node.has_value()) {
    answer.push_back({"node", NodeAnswer(detailed)});
  }
  return answer;
}

ExitCode ExitCodeOf(const client::Refusal& refusal) {
  switch (refusal.code) {
    case client::RefusalCode::kRequestIdReused:
      return kUsage;
    case client::RefusalCode::kEnded:
    case client::RefusalCode::kSessionEnded:
      return kOwnershipLost;
    case client::RefusalCode::kFencingRequired:
      return kNotPermitted;
    case client::RefusalCode::kUnspecified:
    case client::RefusalCode::kHeld:
    case client::RefusalCode::kWaitTimeout:
    case client::RefusalCode::kQueueFull:
    case client::RefusalCode::kTenantLimit:
    case client::RefusalCode::kDelayed:
    case client::RefusalCode::kCancelled:
    case client::RefusalCode::kAlreadyHeld:
    case client::RefusalCode::kAlreadyWaiting:
    case client::RefusalCode::kGrantsBlocked:
    case client::RefusalCode::kSuperseded:
    case client::RefusalCode::kStateFull:
      break;
  }
  return kNotAcquired;
}

ExitCode ExitCodeOf(client::CancelOutcome outcome) {
  switch (outcome) {
    case client::CancelOutcome::kNotYours:
      return kNotPermitted;
    case client::CancelOutcome::kMemoryFull:
      return kUnavailable;
    case client::CancelOutcome::kUnspecified:
    case client::CancelOutcome::kStillGranted:
      return kNotAcquired;
    case client::CancelOutcome::kCancelledBeforeArrival:
    case client::CancelOutcome::kWaiterRemoved:
    case client::CancelOutcome::kProvisionalReleased:
    case client::CancelOutcome::kAlreadyOver:
      break;
  }
  return kDone;
}

ExitCode ExitCodeOf(client::SessionRefusal reason) {
  switch (reason) {
    case client::SessionRefusal::kRequestIdReused:
      return kUsage;
    case client::SessionRefusal::kEnded:
      return kOwnershipLost;
    case client::SessionRefusal::kUnspecified:
    case client::SessionRefusal::kSessionLimit:
    case client::SessionRefusal::kGrantsBlocked:
      break;
  }
  return kNotAcquired;
}

}  // namespace holdfast::cli
