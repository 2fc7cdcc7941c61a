// Applies the events of files, or the ledgers of other stores, to a store. This fills a mirror, or
// rolls a restored store forward.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "orders/admin/admin_client.h"
#include "orders/admin/event_file.h"
#include "orders/core/source_coverage.h"

namespace holdfast::orders {

// The sources may overlap.
class EventImport {
 public:
  // What happens to an event of a file that comes before an earlier one of its order.
  enum class EarlyEvents { kReport, kApplyLater };

  EventImport(ServiceHost& host, EarlyEvents early_events)
      : host_(host), early_events_(early_events) {}

  // Must be called first.
  Status Begin();
  Status ApplyFile(EventFileReader& file);
  // Reads the whole ledger of `source`, which may keep running. Memory does not grow with its size.
  Status ApplyLedger(const AdminClient& source);
  // Applies the events that were kept for later, and reports on all events.
  Result<ImportedEvents> Finish();

 private:
  Status Record(const Event& event, ApplyResult result, SourceCoverage::Source source);
  Result<ApplyResult> ApplyAfterEarlier(const AdminClient& source, const Event& event);
  Status ApplyBatch(const AdminClient& source, const std::vector<Event>& events);

  ServiceHost& host_;
  const EarlyEvents early_events_;
  SourceCoverage coverage_;
  // The JSON of the events that came too early, by their epoch and seq.
  std::multimap<std::pair<std::int64_t, std::int64_t>, std::string> early_;
};

}  // namespace holdfast::orders
