// What the machine asks of a part beside its commands and queries.
//
// A part owns its tables and keeps them consistent. For each of its commands it has
//   SomeOutcome Run(Context&, const Origin&, const SomeCommand&)
// and for each of its queries
//   SomeView Answer(const Look&, const SomeQuery&) const.
// A command or query that no part takes does not compile. Commands that keep a promise alive
// (Lane) also need
//   Duration TimeLeft(const Look&, const SomeCommand&) const,
// how long the renewal can wait until the promise is over; zero if there is none. What the state
// must allow before a command is journaled is checked by
//   Status Admit(NamespaceId, const SomeCommand&) const,
// if there is one, or by
//   Status Admit(const Look&, const std::string& principal, const SomeCommand&) const.
#pragma once

#include <string>

#include "service/core/context.h"
#include "service/core/saver.h"

namespace holdfast::core {

class Promises;

class Part {
 public:
  Part() = default;
  virtual ~Part() = default;
  Part(const Part&) = delete;
  Part& operator=(const Part&) = delete;

  // Called when an epoch starts. No connection survives that, and the epoch's floors are already
  // set.
  virtual void OnEpochStart(Context& /*context*/) {}
  // Returns false if the timer belongs to another part.
  virtual bool OnTimer(Context& /*context*/, const Timer& /*timer*/) { return false; }
  // Does left-over work within the budget. It is called after the timers and after the commands of
  // a batch.
  virtual void Drain(Context& /*context*/) {}
  virtual bool HasToDrain() const { return false; }
  // Does work that nobody waits for, with the budget that all parts have left after draining.
  virtual void OnBatchEnd(Context& /*context*/) {}

  // After a restore or recovery the log continues from a state that may be old. Clients may believe
  // in things that were created after it, and things in it may have ended since. Every part has to
  // decide what it does about both, and to add a row to the table in docs/operating/backup.md.
  //
  // Adds how long clients may rely on what this part has told them. Slow.
  virtual void AddPromises(Promises& promises) const = 0;
  // Ends whatever could confirm to a client a belief that this state does not share.
  virtual void OnRecovery(Context& context) = 0;

  // These write and read the part's section of the snapshot, which exists from the part's first
  // feature level on.
  virtual void Save(Saver& saver) const = 0;
  virtual void Load(ArchiveReader& reader, Timers& timers) = 0;
  // Returns the first of the part's invariants that is broken, or an empty text. It is slow, and
  // meant for tests and simulations.
  virtual std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const = 0;
};

}  // namespace holdfast::core
