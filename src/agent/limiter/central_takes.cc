// Queues takes, forms commands from them, and completes each take exactly once.
#include "agent/limiter/central_takes.h"

#include <algorithm>
#include <iterator>
#include <span>

#include "absl/hash/hash.h"
#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::agent {
namespace {

// A command outlives impatient callers. Giving it up would close a healthy connection, and would
// lose the refusals and definitions in its response.
constexpr Duration kCommandTimeoutMin = Seconds(1);
// A probe must be able to connect, however short the timeouts of the pools are.
constexpr Duration kProbeTimeoutMin = Millis(500);
// The search for a command passes over this many lines whose buckets are in flight. Only a short
// search is repeated for each new take.
constexpr std::size_t kLinesPassedOverMax = 2 * core::kTakeLinesMax;
constexpr std::size_t kLinesSearchedAgainMax = 32;
constexpr Duration kPermissionTestTime = Seconds(60);
constexpr std::size_t kPermittedPoolsMax = 16'384;
// A distant service gets a command this often, so that no take waits for an earlier response.
constexpr Duration kOverlapInterval = Millis(20);
constexpr std::size_t kOverlappingCommandsMax = 48;
// The round trip is the shortest of so many, so that a stall does not pass for distance.
constexpr std::size_t kRoundTripsKept = 8;
constexpr Duration kRoundTripLifetime = Seconds(10);

// The groups of a bucket's takes that keep their order. Each pipeline is another one.
constexpr std::uint64_t kAllTakes = 0;
constexpr std::uint64_t kTurns = ~std::uint64_t{0};
constexpr std::uint64_t kAfterTimeout = kTurns - 1;

std::size_t HashOfOrder(const core::TakeLine& line, std::uint64_t order) {
  return absl::HashOf(line.pool, line.key, order);
}

void AddOrders(const CentralTakes::Take& take, absl::flat_hash_set<std::size_t>& orders) {
  for (const core::TakeLine& line : take.lines) {
    orders.insert({HashOfOrder(line, kAllTakes), HashOfOrder(line, take.pipeline)});
    if (line.wait != Duration{}) {
      orders.insert(HashOfOrder(line, kTurns));
    }
  }
}

bool CreatesTokens(core::TakeAction action) {
  return action == core::TakeAction::kRefund || action == core::TakeAction::kReset;
}

// Whether a take would spend tokens for nothing if its response came too late. A charge is owed
// whatever its caller is told.
bool IsRefusedAtTimeout(const CentralTakes::Take& take) {
  bool passes = true;
  for (std::size_t i = 0; i < take.lines.size(); ++i) {
    const core::TakeAction action = take.lines[i].action;
    if (action == core::TakeAction::kCharge || CreatesTokens(action)) {
      return false;
    }
    passes &= CentralTakes::Passes(action, take.specs[i], CentralTakes::Outcome::kUnavailable);
  }
  return !passes;
}

core::TakeLine ProbeFor(const core::TakeLine& line) {
  return {.pool = line.pool, .key = line.key, .cost = 0};
}

bool NameSamePools(const CentralTakes::Take& a, const CentralTakes::Take& b) {
  return std::equal(a.lines.begin(), a.lines.end(), b.lines.begin(), b.lines.end(),
                    [](const core::TakeLine& x, const core::TakeLine& y) {
                      return x.pool == y.pool && x.action == y.action &&
                             x.definition.has_value() == y.definition.has_value();
                    });
}

// Returns the shortest timeout of the take's pools. A shadow pool must not shorten the time that
// the others have, so it counts only if there are no others.
Duration TimeoutOfTake(const CentralTakes::Take& take) {
  return std::min_element(take.specs.begin(), take.specs.end(),
                          [](const core::LimitSpec& a, const core::LimitSpec& b) {
                            return std::pair(a.shadow, a.timeout) < std::pair(b.shadow, b.timeout);
                          })
      ->timeout;
}

}  // namespace

CentralTakes::CentralTakes(const CentralTakesOptions& options)
    : options_(options),
      health_(options.endpoints),
      permitted_pools_(kPermittedPoolsMax),
      refusals_(options.cached_refusals_max) {
  HF_CHECK(options.commands_max > 0, "a command may be in flight");
}

bool CentralTakes::Passes(core::TakeAction action, const core::LimitSpec& spec, Outcome outcome) {
  // The caller of a refund or a reset must learn that it may not have happened.
  if (CreatesTokens(action)) {
    return false;
  }
  return spec.shadow || (outcome == Outcome::kUnavailable && spec.allow_when_unavailable);
}

void CentralTakes::Submit(Take take, BootTime now) {
  HF_CHECK(!take.lines.empty() && take.lines.size() <= core::kTakeGroupLinesMax,
           "a take has 1 to kTakeGroupLinesMax lines");
  HF_CHECK(take.specs.size() == take.lines.size(), "each line has a definition");
  refusals_.ForgetRefunded(take.lines);
  if (std::vector<core::TakeResult> results = refusals_.Find(take.lines, now); !results.empty()) {
    ++counts_.cached_refusals;
    return Emit(take, {.outcome = Outcome::kCached, .results = std::move(results)});
  }
  if (waiting_lines_ + take.lines.size() > options_.waiting_lines_max) {
    return Emit(take, {.outcome = Outcome::kOverloaded});
  }
  const Duration timeout = TimeoutOfTake(take);
  longest_timeout_ = std::max(longest_timeout_, timeout);
  if (health_.IsAwayFor(timeout, now) && !health_.IsQuickToTry(now)) {
    is_outage_ = true;
    return Emit(take, {.outcome = Outcome::kUnavailable});
  }
  // A take that has to wait for another response first gets that time on top.
  const bool is_held_back = health_.is_reachable() && IsBlocked(take, {}, /*overlaps=*/true);
  const Duration extra = round_trips_.empty() ? timeout : std::min(RoundTrip(), timeout);
  const BootTime times_out_at = now + timeout + (is_held_back ? extra : Duration{});
  take.deadline = std::min(take.deadline, times_out_at);
  const std::uint64_t serial = ++last_serial_;
  waiting_lines_ += take.lines.size();
  deadlines_.emplace(take.deadline, serial);
  pending_.emplace_hint(pending_.end(), serial,
                        Pending{std::move(take), timeout, times_out_at, responses_,
                                queue_.insert(queue_.end(), serial)});
}

// Sets the fields that follow from the outcome, and counts.
void CentralTakes::Emit(const Take& take, Completion completion) {
  const Outcome outcome = completion.outcome;
  completion.id = take.id;
  counts_.unavailable += outcome == Outcome::kUnavailable ? 1 : 0;
  completion.admitted = outcome != Outcome::kDecided || completion.results.front().admitted;
  for (std::size_t i = 0; i < take.lines.size(); ++i) {
    const core::TakeAction action = take.lines[i].action;
    if (outcome == Outcome::kDecided) {
      counts_.capped_charges += completion.results[i].capped > 0 ? 1 : 0;
    } else if (outcome == Outcome::kCached) {
      completion.admitted = false;
    } else {
      counts_.dropped_charges += action == core::TakeAction::kCharge ? 1 : 0;
      completion.admitted = completion.admitted && Passes(action, take.specs[i], outcome);
    }
  }
  output_.completions.push_back(std::move(completion));
}

// Does nothing if the take has been completed already.
void CentralTakes::Complete(std::uint64_t serial, Completion completion) {
  const auto found = pending_.find(serial);
  if (found == pending_.end()) {
    return;
  }
  const Pending& pending = found->second;
  if (pending.queued.has_value()) {
    queue_.erase(*pending.queued);
  }
  deadlines_.erase({pending.take.deadline, serial});
  waiting_lines_ -= pending.take.lines.size();
  Emit(pending.take, std::move(completion));
  pending_.erase(found);
}

void CentralTakes::CompleteAll(const InFlight& command, Outcome outcome, const Error& error) {
  for (const Group& group : command.groups) {
    Complete(group.serial, {.outcome = outcome, .error = error});
  }
}

void CentralTakes::ExpireAll() {
  while (!pending_.empty()) {
    Complete(pending_.begin()->first, {.outcome = Outcome::kUnavailable});
  }
}

std::optional<CentralTakes::InFlight> CentralTakes::EndCommand(std::uint64_t command) {
  is_queue_blocked_ = false;
  auto node = in_flight_.extract(command);
  if (node.empty()) {
    return std::nullopt;
  }
  for (auto& [id, other] : in_flight_) {
    std::copy_if(node.mapped().lines.begin(), node.mapped().lines.end(),
                 std::back_inserter(other.refunds),
                 [](const core::TakeLine& line) { return CreatesTokens(line.action); });
  }
  return std::move(node.mapped());
}

void CentralTakes::RecordResponse() {
  health_.RecordResponse();
  ++responses_;
  is_outage_ = false;
  longest_timeout_ = {};
}

// Later responses prove nothing, because a service that cannot commit still serves some reads.
void CentralTakes::OnOtherResponse(BootTime called_at, BootTime now) {
  if (responses_ > 0) {
    return;
  }
  // The call has taken up to four round trips, because it included the handshake.
  const BootTime response_at = now + (now - called_at) / 4;
  for (auto next = queue_.begin(); next != queue_.end();) {
    if (const std::uint64_t serial = *next++; IsHopeless(pending_.at(serial), response_at)) {
      Expire(serial, now);
    }
  }
  RecordResponse();
}

bool CentralTakes::IsHopeless(const Pending& pending, BootTime response_at) {
  return response_at > pending.times_out_at && IsRefusedAtTimeout(pending.take);
}

void CentralTakes::OnResponse(std::uint64_t command, std::vector<core::TakeResult> results,
                              BootTime now) {
  const std::optional<InFlight> ended = EndCommand(command);
  if (!ended.has_value()) {
    return;
  }
  HF_CHECK(results.size() == ended->lines.size(), "a response has a result for each line");
  RecordResponse();
  round_trips_.push_back(now - ended->sent_at);
  if (round_trips_.size() > kRoundTripsKept) {
    round_trips_.pop_front();
  }
  measured_at_ = now;
  std::size_t first = 0;
  for (const Group& group : ended->groups) {
    const auto lines = std::span(ended->lines).subspan(first, group.lines);
    const auto own = std::span(results).subspan(first, group.lines);
    first += group.lines;
    refusals_.ForgetRefunded(lines);
    refusals_.Record(lines, own, ended->sent_at, now);
    if (group.is_refused_at_timeout && own.front().admitted && !pending_.contains(group.serial)) {
      output_.admitted_too_late.insert(output_.admitted_too_late.end(), lines.begin(), lines.end());
    }
    Complete(group.serial, {.results = {own.begin(), own.end()}});
  }
  // The service may have applied these refunds after the refusals above.
  refusals_.ForgetRefunded(ended->refunds);
  for (const auto& [id, other] : in_flight_) {
    refusals_.ForgetRefunded(other.lines);
  }
  if (now < tests_permissions_until_) {
    for (const core::TakeLine& line : ended->lines) {
      permitted_pools_.Put(line.pool, true, now + kPermissionTestTime);
    }
  }
  ShedBacklog(*ended, now);
}

// Under a lasting backlog, every take would be sent just before its timeout, and would then pass as
// if the service were away. So the takes that may not get their response in time are refused (R6).
void CentralTakes::ShedBacklog(const InFlight& answered, BootTime now) {
  const std::size_t lines_max = options_.commands_max * core::kTakeLinesMax;
  const std::size_t needed = answered.lines.size() + core::kTakeGroupLinesMax;
  const bool was_full = needed > core::kTakeLinesMax || needed + LinesInFlight() > lines_max;
  if (!was_full || waiting_lines_ <= lines_max) {
    return;
  }
  // A take may have to wait for one more response before it is sent.
  const BootTime needed_until = now + 2 * (now - answered.sent_at);
  for (auto next = deadlines_.begin(); next != deadlines_.end() && next->first < needed_until;) {
    const std::uint64_t serial = (next++)->second;
    if (pending_.at(serial).queued.has_value()) {
      Complete(serial, {.outcome = Outcome::kOverloaded});
    }
  }
}

void CentralTakes::OnFailure(std::uint64_t command, const Error& error, BootTime now) {
  const std::optional<InFlight> ended = EndCommand(command);
  if (!ended.has_value()) {
    return;
  }
  if (error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kUnknownOutcome) {
    return OnNoResponse(*ended, error, now);
  }
  RecordResponse();
  if (error.code == ErrorCode::kPermissionDenied) {
    OnPermissionDenied(*ended, error, now);
  } else {
    const bool is_overloaded = error.code == ErrorCode::kOverloaded;
    CompleteAll(*ended, is_overloaded ? Outcome::kOverloaded : Outcome::kFailed, error);
  }
}

void CentralTakes::OnNoResponse(const InFlight& command, const Error& error, BootTime now) {
  health_.RecordFailure(command.sent_at, command.deadline, now);
  if (!command.lines.empty()) {
    probe_ = ProbeFor(command.lines.front());
  }
  if (error.code == ErrorCode::kUnavailable || Planted(Bug::kTakeResent)) {
    Requeue(command);
  } else {
    CompleteAll(command, Outcome::kUnavailable, error);
  }
  if (!health_.IsPaused(now)) {
    return;
  }
  // Every endpoint has failed again, so only the takes that may still outlast the outage stay.
  for (auto next = queue_.begin(); next != queue_.end();) {
    const std::uint64_t serial = *next++;
    if (health_.IsAwayFor(pending_.at(serial).timeout, now)) {
      is_outage_ = true;
      Complete(serial, {.outcome = Outcome::kUnavailable});
    }
  }
}

// Returns the takes whose callers are still waiting to the front of the queue.
void CentralTakes::Requeue(const InFlight& command) {
  const auto front = queue_.begin();
  for (const Group& group : command.groups) {
    if (const auto found = pending_.find(group.serial); found != pending_.end()) {
      found->second.queued = queue_.insert(front, group.serial);
    }
  }
}

void CentralTakes::OnPermissionDenied(const InFlight& command, const Error& error, BootTime now) {
  tests_permissions_until_ = now + kPermissionTestTime;
  for (const core::TakeLine& line : command.lines) {
    permitted_pools_.Erase(line.pool);
  }
  if (command.is_uniform) {
    CompleteAll(command, Outcome::kFailed, error);
  } else {
    Requeue(command);
  }
}

bool CentralTakes::NeedsPermissionTest(const Take& take, BootTime now) const {
  return now < tests_permissions_until_ &&
         std::any_of(take.lines.begin(), take.lines.end(), [&](const core::TakeLine& line) {
           return permitted_pools_.Find(line.pool, now) == nullptr;
         });
}

// Returns the oldest take that still has a fair part of its time. During an outage the front of the
// queue is always about to time out, and would never get its response.
std::uint64_t CentralTakes::ChooseProbe(BootTime now) const {
  const BootTime enough = now + (deadlines_.rbegin()->first - now) / 2;
  return *std::find_if(queue_.begin(), queue_.end(), [&](std::uint64_t serial) {
    return pending_.at(serial).take.deadline >= enough;
  });
}

// Two commands in flight must not carry takes that keep their order. Nor may a take overtake an
// earlier one that has been passed over for that reason. Unless a command `overlaps`, that goes for
// all takes of a bucket, which makes the commands to a nearby service larger.
bool CentralTakes::IsBlocked(const Take& take, const BucketSet& passed_over, bool overlaps) const {
  return std::any_of(take.lines.begin(), take.lines.end(), [&](const core::TakeLine& line) {
    const auto is_busy = [&](std::uint64_t order) {
      const std::size_t hash = HashOfOrder(line, order);
      return passed_over.contains(hash) ||
             std::any_of(in_flight_.begin(), in_flight_.end(),
                         [&](const auto& entry) { return entry.second.buckets.contains(hash); });
    };
    return overlaps ? is_busy(kAfterTimeout) || (take.pipeline != 0 && is_busy(take.pipeline)) ||
                          (line.wait != Duration{} && is_busy(kTurns))
                    : is_busy(kAllTakes);
  });
}

// Whether the commands in flight are only distant. A service that has stalled gets no further ones,
// because it would spend their tokens after their callers have been refused.
bool CentralTakes::MayOverlap(BootTime now) const {
  return !in_flight_.empty() && in_flight_.size() < kOverlappingCommandsMax &&
         (round_trips_.empty() || now < in_flight_.begin()->second.sent_at + 2 * RoundTrip());
}

Duration CentralTakes::RoundTrip() const {
  return *std::min_element(round_trips_.begin(), round_trips_.end());
}

std::size_t CentralTakes::LinesInFlight() const {
  std::size_t lines = 0;
  for (const auto& [id, command] : in_flight_) {
    lines += command.lines.size();
  }
  return lines;
}

std::vector<std::uint64_t> CentralTakes::ChooseTakes(bool overlaps, BootTime now) {
  const std::size_t room =
      std::min(core::kTakeLinesMax, options_.commands_max * core::kTakeLinesMax - LinesInFlight());
  const bool is_measured =
      round_trips_.size() == kRoundTripsKept && now < measured_at_ + kRoundTripLifetime;
  const BootTime response_at = is_measured ? now + RoundTrip() : now;
  // Tests of permissions take turns with other commands, so forbidden pools cannot crowd those out.
  const bool may_test = std::none_of(in_flight_.begin(), in_flight_.end(), [](const auto& entry) {
    return entry.second.tests_permission;
  });
  std::vector<std::uint64_t> chosen;
  const Take* tested = nullptr;
  std::size_t lines = 0;
  BucketSet passed_over;
  std::size_t lines_passed_over = 0;
  for (const std::uint64_t serial : queue_) {
    const Pending& pending = pending_.at(serial);
    const Take& take = pending.take;
    if (IsHopeless(pending, response_at)) {
      hopeless_.push_back(serial);
      continue;
    }
    // Stopping at such a take would let two commands keep cutting each other short.
    if (IsBlocked(take, passed_over, overlaps)) {
      AddOrders(take, passed_over);
      lines_passed_over += take.lines.size();
      is_queue_blocked_ = lines_passed_over > kLinesSearchedAgainMax;
      if (lines_passed_over > kLinesPassedOverMax) {
        break;
      }
      continue;
    }
    if (tested != nullptr) {
      if (!NameSamePools(*tested, take)) {
        continue;
      }
    } else if (NeedsPermissionTest(take, now)) {
      if (!may_test || !chosen.empty()) {
        continue;
      }
      tested = &take;
    }
    lines += take.lines.size();
    if (lines > room) {
      break;
    }
    chosen.push_back(serial);
  }
  return chosen;
}

void CentralTakes::Send(const std::vector<std::uint64_t>& serials, BootTime now) {
  const std::uint64_t id = ++counts_.commands;
  const Take& first = pending_.at(serials.front()).take;
  InFlight command{.sent_at = now, .tests_permission = NeedsPermissionTest(first, now)};
  command.deadline = health_.is_reachable() ? now + kCommandTimeoutMin : now;
  for (const std::uint64_t serial : serials) {
    Pending& pending = pending_.at(serial);
    HF_CHECK(pending.queued.has_value() && pending.take.deadline > now,
             "a take is sent only once, and only while its caller is waiting");
    queue_.erase(*pending.queued);
    pending.queued.reset();
    pending.command = id;
    for (const core::TakeLine& line : pending.take.lines) {
      command.lines.emplace_back(line).group = static_cast<std::uint32_t>(command.groups.size());
    }
    AddOrders(pending.take, command.buckets);
    command.groups.push_back({serial, pending.take.lines.size(), IsRefusedAtTimeout(pending.take)});
    command.is_uniform = command.is_uniform && NameSamePools(first, pending.take);
    command.deadline = std::max(command.deadline, pending.take.deadline);
  }
  // A refusal may have been cached while a refund was waiting in the queue.
  refusals_.ForgetRefunded(command.lines);
  next_overlap_at_ = now + kOverlapInterval;
  output_.commands.push_back({id, command.lines, command.deadline});
  in_flight_.emplace(id, std::move(command));
}

void CentralTakes::SendQueued(BootTime now) {
  const auto send_next = [&](bool overlaps) {
    const std::vector<std::uint64_t> serials = ChooseTakes(overlaps, now);
    if (!serials.empty()) {
      Send(serials, now);
    }
    // Without a probe, the agent would not notice that the service has become faster.
    if (!hopeless_.empty() && in_flight_.empty()) {
      probe_ = ProbeFor(pending_.at(hopeless_.front()).take.lines.front());
      SendProbe(now);
    }
    for (const std::uint64_t serial : std::exchange(hopeless_, {})) {
      Expire(serial, now);
    }
    return !serials.empty();
  };
  while (!queue_.empty() && !is_queue_blocked_ && in_flight_.size() < options_.commands_max &&
         send_next(/*overlaps=*/false)) {
  }
  if (!queue_.empty() && now >= next_overlap_at_ && MayOverlap(now)) {
    next_overlap_at_ = now + kOverlapInterval;
    send_next(/*overlaps=*/true);
  }
}

// A service that is merely slow must be able to respond to a probe, if a take could wait for it.
void CentralTakes::SendProbe(BootTime now) {
  const Duration least =
      health_.is_reachable() ? RoundTrip() + kCommandTimeoutMin : kProbeTimeoutMin;
  const BootTime deadline = now + std::max(longest_timeout_, least);
  const std::uint64_t id = ++counts_.commands;
  output_.commands.push_back({id, {}, deadline, probe_});
  in_flight_.emplace(id, InFlight{.sent_at = now, .deadline = deadline});
}

// A take that is still queued although the service has responded meanwhile has lost to other takes.
// It must not pass as if the service were away (R6).
void CentralTakes::Expire(std::uint64_t serial, BootTime now) {
  const Pending& pending = pending_.at(serial);
  const bool is_crowded_out =
      pending.queued.has_value() && health_.is_reachable() && responses_ > pending.responses_before;
  // The caller's next request must see this change, if the service makes it after all.
  for (const core::TakeLine& line : pending.take.lines) {
    if (!pending.queued.has_value() &&
        (line.action == core::TakeAction::kCharge || CreatesTokens(line.action))) {
      in_flight_.at(pending.command).buckets.insert(HashOfOrder(line, kAfterTimeout));
    }
  }
  is_outage_ = is_outage_ || health_.IsAwayFor(Duration{}, now);
  Complete(serial, {.outcome = is_crowded_out ? Outcome::kOverloaded : Outcome::kUnavailable});
}

CentralTakes::Output CentralTakes::Advance(BootTime now) {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    Expire(deadlines_.begin()->second, now);
  }
  if (health_.is_reachable()) {
    SendQueued(now);
  } else if (in_flight_.empty() && !health_.IsPaused(now)) {
    if (!queue_.empty()) {
      Send({ChooseProbe(now)}, now);
    } else if (now >= health_.next_probe_at()) {
      SendProbe(now);
    }
  }
  may_overlap_ = MayOverlap(now);
  return std::exchange(output_, {});
}

BootTime CentralTakes::NextWake() const {
  const BootTime first_deadline = deadlines_.empty() ? BootTime::max() : deadlines_.begin()->first;
  if (health_.is_reachable() && !queue_.empty() && may_overlap_) {
    return std::min(first_deadline, next_overlap_at_);
  }
  if (health_.is_reachable() || !in_flight_.empty()) {
    return first_deadline;
  }
  return std::min(first_deadline,
                  queue_.empty() ? health_.next_probe_at() : health_.paused_until());
}

}  // namespace holdfast::agent
