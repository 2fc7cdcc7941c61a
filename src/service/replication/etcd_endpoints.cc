#include "service/replication/etcd_endpoints.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/planted.h"

namespace holdfast::journal::etcd {
namespace {

// An idle cluster appends 25 entries between two health checks.
constexpr std::int64_t kEntriesPerScan = 64;

}  // namespace

EndpointSet::EndpointSet(Options options, BootTime now)
    : options_(std::move(options)),
      layout_(options_.prefix.substr(0, options_.prefix.size() - 1)),
      states_(options_.addresses.size()),
      current_(options_.first),
      cluster_seen_at_(now) {
  HF_CHECK(current_ < states_.size(), "there is an endpoint");
  HF_CHECK(options_.prefix.ends_with('/'), "the prefix ends with a slash");
}

Failure EndpointSet::WhyUndecided() const {
  std::string found;
  for (std::size_t i = 0; i < states_.size(); ++i) {
    const State& state = states_[i];
    const char* contents = state.contents == Contents::kNothing ? "does not have" : "has";
    found +=
        fmt::format("{}{} {}", i == 0 ? "" : "; ", options_.addresses[i],
                    state.responds ? fmt::format("is in cluster {:x}, which {} Holdfast's data",
                                                 state.cluster_id, contents)
                    : state.tried  ? "failed: " + state.last_error
                                   : "has not responded yet");
  }
  return {Certainty::kNothingDone,
          Error{ErrorCode::kUnavailable,
                "most etcd endpoints must respond, and belong to one cluster: " + found,
                {},
                {}}};
}

EndpointSet::Ticket EndpointSet::BeginCall(const Txn& txn) {
  HF_CHECK(decided(), "the endpoints were compared");
  Ticket ticket = BeginProbe(current_);
  ticket.expected = ExpectedKeysOf(layout_, txn);
  return ticket;
}

EndpointSet::Ticket EndpointSet::BeginProbe(std::size_t endpoint) {
  return {endpoint, ++calls_, revision_};
}

void EndpointSet::EndCall(const Ticket& ticket, Answer& answer, BootTime now) {
  State& state = states_.at(ticket.endpoint);
  state.tried = true;
  if (auto* failure = std::get_if<Failure>(&answer); failure != nullptr) {
    OnFailure(ticket, *failure);
    Reconsider(now);
  } else if (!OnResult(ticket, std::get<TxnResult>(answer), now)) {
    MoveAwayFrom(ticket.endpoint);
    const std::string why = options_.addresses[ticket.endpoint] + " " + WhySkipped(state);
    answer = Failure{Certainty::kUnknown, Error{ErrorCode::kUnavailable, "etcd: " + why, {}, {}}};
  } else if (!CheckValues(ticket.endpoint, std::get<TxnResult>(answer), ticket.expected)) {
    answer = Failure{Certainty::kUnknown,
                     UnavailableError("etcd: the data of member " +
                                      options_.addresses[ticket.endpoint] + " is damaged")};
  }
}

// A damaged member is avoided, but still gets its turn when the others fail, because they may be
// down or damaged elsewhere.
bool EndpointSet::CheckValues(std::size_t endpoint, const TxnResult& result,
                              const ExpectedKeys& expected) {
  const std::string key = options_.wide_area ? "" : FindDamagedKey(layout_, result, expected);
  if (key.empty()) {
    ConfirmSuspects(result);
    return true;
  }
  if (damaged_everywhere_.contains(key) || Planted(Bug::kBelievesDamagedMember)) {
    return true;
  }
  if (std::exchange(states_[endpoint].suspect_key, key) != key) {
    repeats_scan_ = true;
  }
  if (std::ranges::count(states_, key, &State::suspect_key) < std::ssize(states_)) {
    MoveAwayFrom(endpoint);
    return false;
  }
  damaged_everywhere_.insert(key);
  for (State& state : states_) {
    state.suspect_key.clear();
  }
  return true;
}

// Only replacing a member ends its alarm, so it is not blamed for a key that no member may have.
void EndpointSet::ConfirmSuspects(const TxnResult& intact) {
  for (State& state : states_) {
    if (state.suspect_key.empty()) {
      continue;
    }
    for (const std::vector<KeyValue>& pairs : intact.gets) {
      const auto pair = std::ranges::find(pairs, state.suspect_key, &KeyValue::key);
      if (pair != pairs.end() && !pair->value.empty()) {
        state.damaged_key = state.suspect_key;
      }
    }
  }
}

std::optional<Txn> EndpointSet::ScanRequest(std::size_t endpoint) const {
  const State& state = states_.at(endpoint);
  if (options_.wide_area || !state.responds || state.cluster_id != cluster_id_) {
    return std::nullopt;
  }
  // The range has an end, because etcd counts all keys in it whatever the limit.
  Txn txn;
  txn.then = {Get{layout_.Trim(), {}},
              Get{layout_.Slot(scan_from_), layout_.Slot(scan_from_ + 2 * kEntriesPerScan),
                  kEntriesPerScan},
              Get{layout_.Epoch(), {}}, Get{layout_.Floor(), {}}};
  return txn;
}

void EndpointSet::EndScan(std::size_t endpoint, const Txn& request, const Answer& answer) {
  const auto* result = std::get_if<TxnResult>(&answer);
  if (result == nullptr || result->cluster_id != cluster_id_ || FirstOf(*result, 0) == nullptr ||
      !CheckValues(endpoint, *result, ExpectedKeysOf(layout_, request))) {
    return;
  }
  if (const Result<TrimRecord> trim = DecodeRecord<TrimRecord>(*FirstOf(*result, 0)); trim.ok()) {
    const bool has_more = std::ssize(result->gets[1]) == kEntriesPerScan;
    next_scan_from_ = has_more ? scan_from_ + kEntriesPerScan : trim->first_index;
  }
}

Txn EndpointSet::ProbeRequest() const {
  const std::string& prefix = options_.prefix;
  Txn txn;
  txn.then = {options_.wide_area ? Get{prefix, PrefixEnd(prefix), 1, true}
                                 : Get{layout_.Cluster(), {}}};
  return txn;
}

void EndpointSet::EndProbe(const Ticket& ticket, Answer answer, BootTime now) {
  if (const auto* result = std::get_if<TxnResult>(&answer); result != nullptr) {
    State& state = states_.at(ticket.endpoint);
    state.cluster_id = result->cluster_id;
    state.contents = ContentsOf(*result);
  }
  EndCall(ticket, answer, now);
}

EndpointSet::Contents EndpointSet::ContentsOf(const TxnResult& probe) const {
  const KeyValue* pair = FirstOf(probe, 0);
  if (pair == nullptr || options_.wide_area) {
    return pair == nullptr ? Contents::kNothing : Contents::kData;
  }
  const Result<ClusterRecord> record = DecodeRecord<ClusterRecord>(*pair);
  if (!record.ok()) {
    return Contents::kData;
  }
  if (record->etcd_cluster_id != probe.cluster_id) {
    return Contents::kNothing;  // It is a copy from a backup, which no node would continue.
  }
  return record->log_id == options_.known_log.id ? Contents::kOwnLog : Contents::kData;
}

void EndpointSet::OnFailure(const Ticket& ticket, Failure& failure) {
  State& state = states_[ticket.endpoint];
  if (failure.certainty == Certainty::kTooLarge || failure.certainty == Certainty::kCompacted) {
    return;  // The request was at fault.
  }
  if (failure.certainty == Certainty::kFatal) {
    state.fault = Fault::kCorrupt;
    if (!MostHave(Fault::kCorrupt)) {
      failure.certainty = Certainty::kUnknown;
    }
  }
  // A call that was lost in an election times out when its endpoint already works again.
  if (ticket.number > state.last_answered || !IsUsable(ticket.endpoint)) {
    state.responds = false;
    state.last_error = failure.error.message;
    MoveAwayFrom(ticket.endpoint);
  }
}

bool EndpointSet::OnResult(const Ticket& ticket, const TxnResult& result, BootTime now) {
  State& state = states_[ticket.endpoint];
  state.last_answered = std::max(state.last_answered, ticket.number);
  state.responds = true;
  state.fault = Fault::kNone;
  if (std::exchange(state.cluster_id, result.cluster_id) != result.cluster_id) {
    state.contents = Contents::kNothing;
  }
  if (result.cluster_id != cluster_id_) {
    Reconsider(now);
  }
  if (result.cluster_id != cluster_id_) {
    return cluster_id_ == 0;  // Before a decision, this is a probe.
  }
  cluster_seen_at_ = now;
  if (result.revision >= ticket.revision_min || ticket.number <= outdated_calls_) {
    revision_ = std::max(revision_, result.revision);
    return true;
  }
  // `etcd --force-new-cluster` keeps the cluster ID, but such a member misses all later writes.
  state.fault = Fault::kWentBack;
  leader_term_ = 0;
  if (!MostHave(Fault::kWentBack)) {
    return false;
  }
  for (State& each : states_) {
    each.fault = each.fault == Fault::kWentBack ? Fault::kNone : each.fault;
  }
  revision_ = result.revision;
  outdated_calls_ = calls_;
  return true;
}

bool EndpointSet::MostHave(Fault fault) const {
  return 2 * std::ranges::count(states_, fault, &State::fault) > std::ssize(states_);
}

void EndpointSet::Reconsider(BootTime now) {
  const bool ours_responds = std::ranges::any_of(states_, [this](const State& state) {
    return state.responds && state.cluster_id == cluster_id_;
  });
  const std::uint64_t chosen = ours_responds ? 0 : ChooseCluster(now);
  if (chosen == 0) {
    return;
  }
  const bool has_own_log =
      cluster_id_ == 0 && std::ranges::count(states_, Contents::kOwnLog, &State::contents) > 0;
  revision_ = has_own_log ? options_.known_log.revision : 0;
  cluster_id_ = chosen;
  cluster_seen_at_ = now;
  leader_term_ = 0;
  outdated_calls_ = calls_;
  if (!IsUsable(current_) || !states_[current_].responds) {
    const auto member = std::ranges::find_if(
        states_, [&](const State& state) { return state.responds && state.cluster_id == chosen; });
    current_ = static_cast<std::size_t>(member - states_.begin());
  }
}

// Returns 0 if it is too early to tell, or if only an operator can.
std::uint64_t EndpointSet::ChooseCluster(BootTime now) const {
  std::map<std::uint64_t, std::size_t> sizes;
  std::map<std::uint64_t, std::size_t> sizes_with_data;
  for (const State& state : states_) {
    if (!state.responds) {
      continue;
    }
    if (cluster_id_ == 0 &&
        (state.contents == Contents::kOwnLog || Planted(Bug::kTrustsFirstEndpoint))) {
      return state.cluster_id;
    }
    ++sizes[state.cluster_id];
    if (state.contents != Contents::kNothing) {
      ++sizes_with_data[state.cluster_id];
    }
  }
  std::uint64_t majority = 0;
  for (const auto& [cluster_id, size] : sizes) {
    majority = 2 * size > states_.size() ? cluster_id : majority;
  }
  const bool is_new = cluster_id_ == 0 && IsZero(options_.known_log.id);
  if (is_new && sizes_with_data.contains(majority)) {
    return majority;
  }
  const bool has_waited =
      std::ranges::all_of(states_, &State::tried) && now - cluster_seen_at_ >= kComparisonTimeout;
  const bool all_respond = std::ranges::all_of(states_, &State::responds);
  if (!has_waited && !all_respond) {
    return 0;
  }
  if (!is_new) {
    return majority;  // What this node knew is gone, and its caller must find that out.
  }
  if (!sizes_with_data.empty()) {
    // A single member may be a stale copy. One that runs with --force-new-cluster even stops the
    // others, by telling them that they were removed.
    const auto [cluster_id, size] = *sizes_with_data.begin();
    const bool is_confirmed = all_respond || 2 * size >= states_.size();
    return sizes_with_data.size() == 1 && majority == 0 && is_confirmed ? cluster_id : 0;
  }
  // The data will be created. Half is enough if nothing contradicts it, so that a list of two
  // endpoints tolerates a failure too.
  const bool is_half = sizes.size() == 1 && 2 * sizes.begin()->second == states_.size();
  return is_half ? sizes.begin()->first : majority;
}

bool EndpointSet::IsForeign(const State& state) const {
  return state.cluster_id != 0 && !IsOurCluster(state.cluster_id);
}

bool EndpointSet::IsUsable(std::size_t endpoint) const {
  const State& state = states_[endpoint];
  return !IsForeign(state) && state.fault == Fault::kNone && !state.has_unsafe_version;
}

std::string EndpointSet::WhySkipped(const State& state) const {
  if (IsForeign(state)) {
    return fmt::format("belongs to another etcd cluster: its cluster id is {:x}, and not {:x}",
                       state.cluster_id, cluster_id_);
  }
  switch (state.fault) {
    case Fault::kWentBack:
      return "lacks writes that the other members have committed, as after a restore";
    case Fault::kCorrupt:
      return "reports that its data is corrupt";
    case Fault::kNone:
      break;
  }
  return {};
}

// Over a wide area, every other attempt still goes to the nearest member, because a whole site may
// be silent.
void EndpointSet::MoveAwayFrom(std::size_t endpoint) {
  states_[endpoint].failed_since_check = true;
  const std::size_t count = states_.size();
  if (endpoint != current_ || count == 1) {
    return;
  }
  std::size_t next = endpoint + 1;
  if (options_.wide_area && IsUsable(nearest_)) {
    next = endpoint != nearest_ ? nearest_ : nearest_ + 1 + detours_++ % (count - 1);
  }
  current_ = next % count;
  for (std::size_t step = 0; step < count; ++step) {
    if (IsUsable((next + step) % count)) {
      current_ = (next + step) % count;
      return;
    }
  }
}

void EndpointSet::EndHealthCheck(std::vector<EndpointHealth>& health,
                                 const std::vector<Duration>& latencies) {
  HF_CHECK(health.size() == states_.size() && latencies.size() == states_.size(),
           "every endpoint was checked");
  for (std::size_t i = 0; i < states_.size(); ++i) {
    State& state = states_[i];
    if (!state.responds && health[i].cluster_id != 0) {
      state.cluster_id = health[i].cluster_id;  // A member without a quorum still has a status.
    }
    if (const std::uint64_t id = health[i].member_id; id != 0) {
      if (state.member_id != 0 && state.member_id != id) {
        state.suspect_key.clear();
        state.damaged_key.clear();
      }
      state.member_id = id;
    }
    health[i].member_id = state.member_id;
    health[i].damaged_key = state.damaged_key;
    state.has_unsafe_version = health[i].answers && !health[i].problem.empty();
    if (std::string why = WhySkipped(state); health[i].answers && !why.empty()) {
      health[i] = {};
      health[i].endpoint = options_.addresses[i];
      health[i].answers = true;
      health[i].skipped = true;
      health[i].problem = "it " + std::move(why);
    }
  }
  if (!std::exchange(repeats_scan_, false)) {
    scan_from_ = next_scan_from_;
  }
  if (!IsUsable(current_)) {
    MoveAwayFrom(current_);
  }
  if (options_.wide_area) {
    PreferNearest(health, latencies);
  } else {
    PreferLeader(health, latencies);
  }
  for (State& state : states_) {
    state.failed_since_check = false;
  }
}

// Any other member only forwards what it is sent. The leader is not preferred if its link is worse
// than the one in use, or has failed since the last check.
void EndpointSet::PreferLeader(const std::vector<EndpointHealth>& health,
                               const std::vector<Duration>& latencies) {
  std::optional<std::size_t> leader;
  for (std::size_t i = 0; i < health.size(); ++i) {
    if (health[i].leads && health[i].raft_term >= leader_term_ && IsUsable(i) && decided()) {
      leader_term_ = health[i].raft_term;
      leader = i;
    }
  }
  if (leader.has_value() && !states_[*leader].failed_since_check &&
      states_[*leader].suspect_key.empty() &&
      latencies[*leader] <= 2 * latencies[current_] + Millis(1)) {
    current_ = *leader;
  }
}

// Another member must be much nearer, so that the choice does not change with each check.
void EndpointSet::PreferNearest(const std::vector<EndpointHealth>& health,
                                const std::vector<Duration>& latencies) {
  const auto is_healthy = [&](std::size_t i) {
    return health[i].answers && health[i].reports.empty() && IsUsable(i);
  };
  for (std::size_t i = 0; i < health.size(); ++i) {
    if (is_healthy(i) &&
        (!is_healthy(nearest_) || 2 * latencies[i] + Millis(5) < latencies[nearest_])) {
      nearest_ = i;
    }
  }
  if (is_healthy(nearest_) && !states_[nearest_].failed_since_check) {
    current_ = nearest_;
  }
}

}  // namespace holdfast::journal::etcd
