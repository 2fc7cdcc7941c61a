// Finds out whether the events of a roll forward are all that the store lacks (rule O27 in
// docs/internals/protocols/orders.md). No source can show that nothing followed its last event.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "orders/core/mirror.h"

namespace holdfast::orders {

struct ImportedEvents {
  // These are the numbers of events with each ApplyResult.
  std::int64_t applied = 0;
  std::int64_t repeated = 0;
  std::int64_t too_early = 0;
  std::int64_t superseded = 0;
  bool last_line_unfinished = false;
  // The operations that an event follows, and that neither the store nor a source has. Each may
  // stand for any number of earlier ones.
  std::int64_t gaps = 0;
  // Nothing shows that the sources begin before the store ends.
  bool unconnected = false;
  // The applied events of files that do not say what they follow, so that a gap would not show.
  std::int64_t unverified = 0;
  WallTime last_event{};

  // Returns whether each event of the sources has been dealt with.
  bool is_applied() const { return too_early == 0 && !last_line_unfinished; }
  // Returns a sentence for each reason to think that operations up to `last_event` are lost.
  std::vector<std::string> ListDoubts() const;

  static void Fields(auto& self, auto& io) {
    io("applied", self.applied)("repeated", self.repeated)("too_early", self.too_early);
    io.Maybe("superseded", self.superseded);
    io.Maybe("last_line_unfinished", self.last_line_unfinished).Maybe("gaps", self.gaps);
    io.Maybe("unconnected", self.unconnected).Maybe("unverified", self.unverified);
    io.Maybe("last_event", self.last_event);
  }
};

// Memory grows with the events that are out of order or are not applied.
class SourceCoverage {
 public:
  enum class Source { kFile, kLedger };

  // Must be called before the first event is applied to `store`.
  Task<Status> Begin(StoreClient& store);
  // Reports the final result of applying `event` to `store`.
  Task<Status> Add(StoreClient& store, const Event& event, ApplyResult result, Source source);
  void AddCutOffLine() { counts_.last_line_unfinished = true; }

  ImportedEvents GetReport() const;

 private:
  Task<Status> LookForOverlap(RetryContext& retry, const LedgerEntry& repeated);

  ImportedEvents counts_;
  // The store was empty, or the sources have an operation that it committed itself.
  bool overlaps_ = false;
  // Events of release 0.3.0 and the entries of another store do not say what they follow.
  bool has_unchained_event_ = false;
  WallTime first_applied_ = kEndOfTime;
  WallTime first_repeated_ = kEndOfTime;
  std::set<std::string> wanted_;
  std::set<std::string> not_applied_;
};

}  // namespace holdfast::orders
