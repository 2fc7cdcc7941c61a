// The deterministic state machine: (state, batch) -> (state, outcomes, events).
//
// No I/O, clocks, randomness, threads, logging or floating point. Everything that Apply reads is in
// the batch or the state, so replaying a log from any snapshot gives the same state, bit for bit
// (I10). Machine owns the parts, moves time, asks which deadlines are due, and routes commands;
// what a command does is in its part. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/id.h"
#include "holdfast/result.h"
#include "service/core/block_sharer.h"
#include "service/core/command.h"
#include "service/core/event.h"
#include "service/core/grace.h"
#include "service/core/saver.h"
#include "service/core/view.h"

namespace holdfast::core {

// The tables stay out of this header, so that a new part does not slow down every user of Machine.
struct Context;
class Domains;
class Identities;
struct Look;
struct Origin;
struct Parts;
struct RecoverySettings;
class RunCopies;
class Timers;

class Machine {
 public:
  // Every log begins at level 1, and is replayed from there. Only tests may pass another level.
  explicit Machine(std::uint32_t feature_level = 1, BlockSharer sharer = {});
  ~Machine();
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;

  // Applies one batch. `out` is cleared first. Order inside the batch: an EpochStart; time moves;
  // keepalives, then renewals (valid if the deadline had not passed at the previous batch); what is
  // due, in order of deadline, at most kDuePerBatchMax; the other commands, which treat everything
  // whose deadline has passed as over; what hangs on sessions that are over. The batch must follow
  // the last one: index and epoch never fall, time neither falls nor jumps.
  void Apply(const Batch& batch, Applied& out);

  // Answers a query at the present state; durations count from `as_of`, which is not before now().
  View Answer(const Query& query, Timestamp as_of) const;

  // Whether the command may be journaled: Validate, the feature level, and what its part asks of
  // the present state, such as the policy of its namespace. kNotFound for an unknown namespace.
  Status Admit(const Command& command) const;
  // For a renewal or keepalive: how long it can wait until its lease is over; zero if there is
  // none. `command` is one.
  Duration TimeLeft(const Command& command) const;
  // Returns the command that raises this state to `level`.
  SetFeatureLevel PlanRise(std::uint32_t level) const;
  // The command that begins a recovery from this state. Each namespace is blocked for the longest
  // time for which a client could still rely on a promise that this state does not know. Slow.
  BeginRecovery PlanRecovery(const RecoverySettings& settings) const;
  // The same from the policies and pools alone. It need not visit every lease, but misses those
  // that were granted before a limit was lowered.
  BeginRecovery PlanRecoveryFromLimits() const;
  // Returns a digest that changes with everything that makes an earlier backup unsafe to restore:
  // the identities, and the limits on leases. Its cost does not depend on the locks and sessions.
  Id128 DigestRestoreNeeds() const;

  Timestamp now() const { return now_; }
  // The highest time that a leader's clock has shown. It never falls, so after a clock was ahead
  // once, it is in the future. Only billing periods should depend on it.
  WallTime wall() const { return wall_; }
  // The time of the last batch, which follows a clock that was corrected.
  WallTime last_wall() const { return last_wall_; }
  std::uint64_t index() const { return index_; }
  std::uint64_t epoch() const { return epoch_; }
  std::uint32_t feature_level() const { return feature_level_; }
  Token last_token() const;
  const Domains& domains() const;
  const RunCopies& run_copies() const;
  const Identities& identities() const;
  // The same as identities().revision(), for callers that do not include the part.
  std::uint64_t identities_revision() const;
  // Due work is left over from the last batch: seal another one soon.
  bool HasBacklog() const;

  // A running hash over every outcome and event since the log began. Equal on every replica after
  // every batch; cheap enough to compare all the time. Nodes do, so what goes into it changes only
  // with a feature level: else nodes of two builds would stop each other.
  std::uint64_t trace() const { return trace_; }

  // The snapshot, in pieces; equal states give equal bytes.
  void Save(const Saver::Sink& sink) const;
  // Returns an image that reads this machine, which must not change while the image is in use.
  StateImage Image() const;
  // Returns an image of the present state that any thread may write while this machine goes on.
  // Capturing is much quicker than writing.
  StateImage Capture() const;
  // kCorrupt if the bytes are not a snapshot, kUnsupported if it needs a newer build.
  static Result<std::unique_ptr<Machine>> Load(std::string_view bytes);
  static Result<std::unique_ptr<Machine>> Load(ByteReader& in, BlockSharer sharer);
  // Hash of the snapshot. Slow: for tests and for snapshots.
  Id128 Digest() const;

  // The checker of the state's own rules: the first that is broken, or empty. Slow: for tests and
  // simulation.
  std::string FindInconsistency() const;

 private:
  Parts& parts() { return *parts_; }
  const Parts& parts() const { return *parts_; }

  void StartEpoch(Context& context, const EpochStart& command);
  void RunDue(Context& context);
  Outcome Run(Context& context, const Command& command);
  // The commands and queries about the log itself.
  static Done Run(Context& context, const Origin& from, const EpochStart& command);
  FeatureLevelSet Run(Context& context, const Origin& from, const SetFeatureLevel& command);
  Done Run(Context& context, const Origin& from, const RecoverState& command);
  Done Run(Context& context, const Origin& from, const BeginRecovery& command);
  CountsView Answer(const Look& look, const GetCounts& query) const;
  RevokedTokensView Answer(const Look& look, const ListRevokedTokens& query) const;
  static StepDownView Answer(const Look& look, const StepDown& query);
  // Each of these concerns two parts.
  NamespaceChanged Run(Context& context, const Origin& from, const ChangeNamespace& command);
  RunForgotten Run(Context& context, const Origin& from, const ForgetRun& command);
  Done Run(Context& context, const Origin& from, const RaiseTokens& command);
  ResourceView Answer(const Look& look, const Describe& query) const;
  RegionsView Answer(const Look& look, const DescribeRegions& query) const;
  void Trace(const Applied& out);
  void Write(Saver& saver) const;

  // Each finds the part that takes a message, while the program is built: one that no part takes
  // does not compile.
  template <typename Body, typename First, typename... Rest>
  static Outcome RunBy(Context& context, const Origin& from, const Body& body, First& first,
                       Rest&... rest);
  template <typename Any, typename First, typename... Rest>
  static View AnswerBy(const Look& look, const Any& query, const First& first, const Rest&... rest);
  template <typename Body, typename First, typename... Rest>
  static Duration TimeLeftBy(const Look& look, const Body& body, const First& first,
                             const Rest&... rest);

  Timestamp now_{};
  WallTime wall_{};
  WallTime last_wall_{};
  std::uint64_t index_ = 0;
  std::uint64_t epoch_ = 0;
  std::uint32_t feature_level_;
  std::uint64_t trace_ = 0;
  EpochFloors floors_;
  std::unique_ptr<Timers> timers_;
  std::unique_ptr<Parts> parts_;
};

}  // namespace holdfast::core
