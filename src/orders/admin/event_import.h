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

// The sources may be given in any order, and may overlap.
class EventImport {
 public:
  explicit EventImport(ServiceHost& host) : host_(host) {}

  // Must be called first.
  Status Begin();
  Status ApplyFile(EventFileReader& file);
  // Reads the whole ledger of `source`, which may keep running. Memory does not grow with its size.
  Status ApplyLedger(const AdminClient& source);
  // Applies the events that came before an earlier one of their order, and reports on all of them.
  Result<ImportedEvents> Finish();

 private:
  Status Record(const Event& event, ApplyResult result, SourceCoverage::Source source);
  Result<ApplyResult> ApplyAfterEarlier(const AdminClient& source, const Event& event);
  Status ApplyBatch(const AdminClient& source, const std::vector<Event>& events);

  ServiceHost& host_;
  SourceCoverage coverage_;
  // The JSON of the events that came too early, by their epoch and seq.
  std::multimap<std::pair<std::int64_t, std::int64_t>, std::string> early_;
};

}  // namespace holdfast::orders
