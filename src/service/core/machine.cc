#include "service/core/machine.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/lock_name.h"
#include "common/base/planted.h"
#include "service/core/hash.h"
#include "service/core/limits.h"
#include "service/core/parts.h"
#include "service/core/recovery/fields.h"
#include "service/core/recovery/promises.h"
#include "service/core/timers.h"
#include "service/core/validate.h"

namespace holdfast::core {
namespace {

Error NoNamespace(const std::string& name) {
  return Error{ErrorCode::kNotFound, "namespace \"" + name + "\" does not exist", "namespace", {}};
}

}  // namespace

// Each of these finds the part that takes a message, while the program is built. One that no part
// takes does not compile.
template <typename Body, typename First, typename... Rest>
Outcome Machine::RunBy(Context& context, const Origin& from, const Body& body, First& first,
                       Rest&... rest) {
  if constexpr (requires { first.Run(context, from, body); }) {
    return first.Run(context, from, body);
  } else {
    return RunBy(context, from, body, rest...);
  }
}

template <typename Any, typename First, typename... Rest>
View Machine::AnswerBy(const Look& look, const Any& query, const First& first,
                       const Rest&... rest) {
  if constexpr (requires { first.Answer(look, query); }) {
    return first.Answer(look, query);
  } else {
    return AnswerBy(look, query, rest...);
  }
}

template <typename Body, typename First, typename... Rest>
Duration Machine::TimeLeftBy(const Look& look, const Body& body, const First& first,
                             const Rest&... rest) {
  if constexpr (requires { first.TimeLeft(look, body); }) {
    return first.TimeLeft(look, body);
  } else {
    return TimeLeftBy(look, body, rest...);
  }
}

Machine::Machine(std::uint32_t feature_level, BlockSharer sharer)
    : feature_level_(feature_level),
      timers_(std::make_unique<Timers>()),
      parts_(std::make_unique<Parts>()) {
  parts().requests.ShareBlocksThrough(std::move(sharer));
  parts().requests.FollowFeatureLevel(&feature_level_);
  parts().central_pools.FollowFeatureLevel(&feature_level_);
}

Machine::~Machine() = default;

Token Machine::last_token() const {
  return parts().locks.last_token();
}

const Domains& Machine::domains() const {
  return parts().domains;
}

const RunCopies& Machine::run_copies() const {
  return parts().run_copies;
}

const Identities& Machine::identities() const {
  return parts().identities;
}

std::uint64_t Machine::identities_revision() const {
  return parts().identities.revision();
}

void Machine::Apply(const Batch& batch, Applied& out) {
  HF_CHECK(batch.index > index_ && batch.epoch >= epoch_, "batches follow each other");
  HF_CHECK(batch.time >= now_ && batch.time - now_ <= kTimeStepMax,
           "state time moves by at most a second");
  out.Clear();
  out.outcomes.resize(batch.commands.size());
  Context context{batch.time,
                  now_,
                  batch.wall,
                  batch.index,
                  *timers_,
                  floors_,
                  out,
                  kDuePerBatchMax,
                  parts().locks.GrantsBlocked(batch.time),
                  feature_level_,
                  std::max(batch.wall, wall_)};
  now_ = batch.time;
  wall_ = context.highest_wall;
  last_wall_ = batch.wall;
  index_ = batch.index;
  epoch_ = batch.epoch;

  parts().locks.Prefetch(batch);
  if (!batch.commands.empty()) {
    if (const auto* start = std::get_if<EpochStart>(&batch.commands.front().body);
        start != nullptr) {
      StartEpoch(context, *start);
    }
  }
  const auto run = [&](Lane lane) {
    for (std::size_t i = 0; i < batch.commands.size(); ++i) {
      if (FactsOf(batch.commands[i]).lane == lane) {
        out.outcomes[i] = Run(context, batch.commands[i]);
      }
    }
  };
  run(Lane::kSessionRenewal);
  run(Lane::kRenewal);
  RunDue(context);
  run(Lane::kOther);
  run(Lane::kTake);
  Parts::ForEach(parts(), feature_level_, [&](Part& part) { part.Drain(context); });
  Parts::ForEach(parts(), feature_level_, [&](Part& part) { part.OnBatchEnd(context); });
  Trace(out);
}

void Machine::StartEpoch(Context& context, const EpochStart& command) {
  floors_.Add(context.now, command.grace, timers_->First(context.now));
  Parts::ForEach(parts(), feature_level_, [&](Part& part) { part.OnEpochStart(context); });
  if (Planted(Bug::kForgetsRequestsAtFailover)) {
    Context far = context;
    far.now += Seconds(86'400);
    parts().requests.OnForgetRequests(far, parts().namespaces.Find("default"));
  }
}

void Machine::RunDue(Context& context) {
  while (context.due_left > 0 && timers_->HasDue(now_)) {
    --context.due_left;
    const Timer timer = timers_->PopFirst();
    bool taken = false;
    Parts::ForEach(parts(), feature_level_,
                   [&](Part& part) { taken = taken || part.OnTimer(context, timer); });
    HF_CHECK(taken, "a timer is of some part");
  }
  Parts::ForEach(parts(), feature_level_, [&](Part& part) { part.Drain(context); });
}

Outcome Machine::Run(Context& context, const Command& command) {
  Origin from{0, command.principal};
  if (FactsOf(command).in_namespace || command.domain_epoch != 0) {
    from.name_space = parts().namespaces.Find(command.name_space);
    if (from.name_space == 0 ||
        parts().namespaces.At(from.name_space).tenure.epoch != command.domain_epoch) {
      return NoSuchNamespace{};
    }
  }
  return std::visit(
      [&](const auto& body) {
        return Parts::Give(parts(), [&](auto&... part) {
          return RunBy(context, from, body, *this, parts().recovery, part...);
        });
      },
      command.body);
}

View Machine::Answer(const Query& query, Timestamp as_of) const {
  return std::visit(
      [&]<typename Any>(const Any& any) -> View {
        Look look{floors_, as_of, 0, wall_};
        if constexpr (Any::kFacts.in_namespace) {
          look.name_space = parts().namespaces.Find(any.name_space);
          if (look.name_space == 0) {
            return NoSuchNamespace{};
          }
        }
        return Parts::Give(parts(), [&](const auto&... part) {
          return AnswerBy(look, any, *this, parts().recovery, parts().inspection, part...);
        });
      },
      query);
}

Done Machine::Run(Context& /*context*/, const Origin& /*from*/, const EpochStart& /*command*/) {
  return {};  // its epoch has started before time moved
}

FeatureLevelSet Machine::Run(Context& context, const Origin& /*from*/,
                             const SetFeatureLevel& command) {
  const bool accepted = command.level >= feature_level_;
  const std::uint32_t before = feature_level_;
  feature_level_ = std::max(feature_level_, command.level);
  CentralPools& pools = parts().central_pools;
  if (FollowsOldRule(OldRule::kPoolsKeepWindows, before) &&
      !FollowsOldRule(OldRule::kPoolsKeepWindows, feature_level_)) {
    pools.StartLedgers(context.now, context.highest_wall);
  } else if (!StoresPeriodsSince(before) && StoresPeriodsSince(feature_level_)) {
    pools.set_periods_since(command.periods_since);  // Nodes may have had different estimates.
  }
  return FeatureLevelSet{accepted, feature_level_};
}

// Unlike BeginRecovery, this lets sessions and quota leases continue. It removes all waiters, and
// its one block for all namespaces cannot be lifted.
Done Machine::Run(Context& context, const Origin& from, const RecoverState& command) {
  parts().locks.Run(context, from, command);
  if (!FollowsOldRule(OldRule::kRecoveryKeepsTopology, feature_level_)) {
    parts().domains.ForgetTopology(context);
  }
  return {};
}

Done Machine::Run(Context& context, const Origin& /*from*/, const BeginRecovery& command) {
  parts().recovery.Begin(context.now, command);
  parts().locks.RaiseTokens(command.token_floor);
  Parts::ForEach(parts(), feature_level_, [&](Part& part) { part.OnRecovery(context); });
  return {};
}

NamespaceChanged Machine::Run(Context& context, const Origin& from,
                              const ChangeNamespace& command) {
  const NamespaceId id = parts().namespaces.Find(command.name);
  const bool has_runs = id != 0 && parts().runs.Count(id) > 0;
  NamespaceChanged changed = parts().namespaces.Run(context, from, command);
  if (command.verb == NamespaceVerb::kDelete && changed.Succeeded()) {
    parts().runs.Unpin(command.name);
    if (has_runs) {
      parts().run_copies.Invalidate(context, DomainOf(command.name));
    }
  }
  return changed;
}

RunForgotten Machine::Run(Context& context, const Origin& from, const ForgetRun& command) {
  const RunForgotten outcome = parts().runs.Run(context, from, command);
  if (outcome.forgotten && !Planted(Bug::kMoveKeepsForgottenRun)) {
    parts().run_copies.Invalidate(context, DomainOf(parts().namespaces.At(from.name_space).name));
  }
  return outcome;
}

Done Machine::Run(Context& context, const Origin& from, const RaiseTokens& command) {
  if (command.block != BlockTimes{}) {
    parts().recovery.Begin(context.now, {.namespaces = {}, .others = command.block});
  }
  return parts().domains.Run(context, from, command);
}

// The list is offered only together with the command that takes it, so that an administrator's
// tool learns from either call whether it can copy revocations.
RevokedTokensView Machine::Answer(const Look& look, const ListRevokedTokens& query) const {
  if (!StoresCopiedRevocations(feature_level_)) {
    return {.supported = false};
  }
  return parts().identities.Answer(look, query);
}

RegionsView Machine::Answer(const Look& look, const DescribeRegions& query) const {
  RegionsView view = parts().domains.Answer(look, query);
  if (!FollowsOldRule(OldRule::kRunsEndWithEpoch, feature_level_)) {
    view.room_for_runs = parts().runs.Room();
  }
  return view;
}

ResourceView Machine::Answer(const Look& look, const Describe& query) const {
  ResourceView view = parts().locks.Answer(look, query);
  view.last_success = parts().runs.ViewLastSuccess(look, query.resource);
  return view;
}

CountsView Machine::Answer(const Look& look, const GetCounts& /*query*/) const {
  const Locks& locks = parts().locks;
  CountsView counts;
  counts.resources = locks.resources().size();
  counts.holds = locks.holds().size();
  counts.waiters = locks.queues().size();
  counts.sessions = parts().sessions.size();
  counts.request_ids = parts().requests.size();
  counts.last_token = locks.last_token();
  counts.time = now_;
  counts.feature_level = feature_level_;
  counts.expiry_lag = std::max(now_ - timers_->First(now_), Duration{});
  counts.grants_blocked_for = parts().recovery.LongestLeft(look.as_of);
  if (locks.GrantsBlocked(look.as_of)) {
    counts.grants_blocked_for =
        std::max(counts.grants_blocked_for, locks.blocked_until() - look.as_of);
  }
  return counts;
}

// Only the router of a cluster's node can step down, and it does not pass the query on to here.
StepDownView Machine::Answer(const Look& /*look*/, const StepDown& /*query*/) {
  return {};
}

bool Machine::HasBacklog() const {
  bool left = timers_->HasDue(now_);
  Parts::ForEach(parts(), feature_level_,
                 [&](const Part& part) { left = left || part.HasToDrain(); });
  return left;
}

Status Machine::Admit(const Command& command) const {
  if (Status valid = Validate(command); !valid.ok()) {
    return valid;
  }
  // This is the one gate for what the newest level adds. Nodes of the previous release follow the
  // log until it has that level.
  if (const std::uint32_t needed = LevelOf(command);
      needed > std::max(feature_level_, kFeatureLevelMin)) {
    return Error{ErrorCode::kUnsupported,
                 std::string(NameOf(command)) + " needs feature level " + std::to_string(needed) +
                     ", which the service reaches when its upgrade is complete; `holdfast status` "
                     "shows what it is waiting for",
                 "level",
                 {}};
  }
  NamespaceId id = 0;
  if (FactsOf(command).in_namespace) {
    id = parts().namespaces.Find(command.name_space);
    if (id == 0) {
      return NoNamespace(command.name_space);
    }
  }
  const Look look{floors_, now_, id};
  return std::visit(
      [&](const auto& body) {
        Status admitted;
        const auto ask = [&](const auto& part) {
          if (!admitted.ok()) {
            return;
          }
          if constexpr (requires { part.Admit(id, body); }) {
            admitted = part.Admit(id, body);
          } else if constexpr (requires { part.Admit(look, command.principal, body); }) {
            admitted = part.Admit(look, command.principal, body);
          }
        };
        ask(parts().recovery);
        Parts::Give(parts(), [&](const auto&... part) { (ask(part), ...); });
        return admitted;
      },
      command.body);
}

SetFeatureLevel Machine::PlanRise(std::uint32_t level) const {
  return {level, StoresPeriodsSince(level) ? parts().central_pools.periods_since() : 0};
}

BeginRecovery Machine::PlanRecovery(const RecoverySettings& settings) const {
  Promises promises;
  Parts::ForEach(parts(), feature_level_, [&](const Part& part) { part.AddPromises(promises); });
  return promises.Plan(settings);
}

BeginRecovery Machine::PlanRecoveryFromLimits() const {
  // A lease, a session or an agent's quota was within these limits when it was granted.
  Promises promises;
  parts().namespaces.AddPromises(promises);
  parts().keys.AddPromises(promises);
  parts().quota.AddPromisesOfSpecs(promises);
  return promises.Plan({});
}

Id128 Machine::DigestRestoreNeeds() const {
  ByteWriter bytes;
  ArchiveWriter writer(bytes);
  // After a total loss, the name of the region shows where a backup belongs.
  writer(PlanRecoveryFromLimits(), identities().revision(), identities().last_revoked_token(),
         identities().last_revoked_file_token(), domains().region());
  return Hash128(bytes.bytes());
}

Duration Machine::TimeLeft(const Command& command) const {
  const Look look{floors_, now_, parts().namespaces.Find(command.name_space)};
  if (look.name_space == 0) {
    return Duration{};
  }
  return std::visit(
      [&]<typename Body>(const Body& body) {
        if constexpr (!IsRenewalLane(Body::kFacts.lane)) {
          return Duration{};
        } else {
          return Parts::Give(parts(),
                             [&](const auto&... part) { return TimeLeftBy(look, body, part...); });
        }
      },
      command.body);
}

void Machine::Trace(const Applied& out) {
  for (const Outcome& outcome : out.outcomes) {
    trace_ = Mix64(trace_ ^ (Messages::kOutcomeNumbers[outcome.index()] - 1));
  }
  for (const Event& event : out.events) {
    const std::uint64_t kinds =
        static_cast<std::uint64_t>(event.kind) << 8U | static_cast<std::uint64_t>(event.cause);
    trace_ = Hash64(event.resource, trace_ ^ (event.token << 16U) ^ kinds);
  }
  trace_ = Mix64(trace_ ^ index_ ^ static_cast<std::uint64_t>(now_.time_since_epoch().count()));
}

std::string Machine::FindInconsistency() const {
  std::string wrong;
  Parts::ForEach(parts(), feature_level_, [&](const Part& part) {
    wrong = wrong.empty() ? part.FindInconsistency(*timers_, floors_) : wrong;
  });
  return wrong;
}

}  // namespace holdfast::core
