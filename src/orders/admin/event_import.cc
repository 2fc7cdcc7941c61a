// Hands events to the mirror, in an order in which it can apply them.
#include "orders/admin/event_import.h"

#include "common/base/status_macros.h"
#include "orders/admin/ledger_scan.h"

namespace holdfast::orders {
namespace {

// More would only conflict with each other on the shards of popular items.
constexpr std::size_t kEventsAtOnce = 32;

using Source = SourceCoverage::Source;

}  // namespace

Status EventImport::Begin() {
  return host_.loop().Run(coverage_.Begin(host_.service().store()));
}

Status EventImport::Record(const Event& event, ApplyResult result, Source source) {
  return host_.loop().Run(coverage_.Add(host_.service().store(), event, result, source));
}

Status EventImport::ApplyFile(EventFileReader& file) {
  for (;;) {
    const Result<std::optional<Event>> next = file.Next();
    if (!next.ok()) {
      return next.error().WithContext(file.position());
    }
    if (!next->has_value()) {
      break;
    }
    const Event& event = **next;
    const Result<ApplyResult> applied = host_.loop().Run(host_.service().mirror().Apply(event));
    if (!applied.ok()) {
      return applied.error().WithContext(file.position());
    }
    if (*applied == ApplyResult::kTooEarly && early_events_ == EarlyEvents::kApplyLater) {
      early_.emplace(std::pair(event.epoch, event.seq), ToJson(event));
    } else {
      HF_RETURN_IF_ERROR(Record(event, *applied, Source::kFile));
    }
  }
  if (file.is_cut_off()) {
    coverage_.AddCutOffLine();
  }
  return {};
}

Result<ImportedEvents> EventImport::Finish() {
  for (const auto& [position, text] : early_) {
    HF_ASSIGN_OR_RETURN(const Event event, FromJson<Event>(text));
    const Result<ApplyResult> applied = host_.loop().Run(host_.service().mirror().Apply(event));
    if (!applied.ok()) {
      return applied.error().WithContext("event " + event.id);
    }
    HF_RETURN_IF_ERROR(Record(event, *applied, Source::kFile));
  }
  return coverage_.GetReport();
}

// A scan returns entries in any order. An entry that came too early is applied again, after the
// earlier ones of its order. Those count as repeated when the scan reaches them.
Result<ApplyResult> EventImport::ApplyAfterEarlier(const AdminClient& source, const Event& event) {
  HF_ASSIGN_OR_RETURN(const LedgerPage history,
                      source.Read<LedgerPage>("/v1/ledger?order=" + event.aggregateid));
  Mirror& mirror = host_.service().mirror();
  for (const LedgerEntry& entry : history.entries) {
    const Event earlier = MakeEvent(entry, event.region);
    if (earlier.seq >= event.seq) {
      break;
    }
    HF_ASSIGN_OR_RETURN(const ApplyResult applied, host_.loop().Run(mirror.Apply(earlier)));
    if (applied == ApplyResult::kApplied) {
      HF_RETURN_IF_ERROR(Record(earlier, applied, Source::kLedger));
    }
  }
  return host_.loop().Run(mirror.Apply(event));
}

Status EventImport::ApplyBatch(const AdminClient& source, const std::vector<Event>& events) {
  std::vector<Task<Result<ApplyResult>>> tasks;
  tasks.reserve(events.size());
  for (const Event& event : events) {
    tasks.push_back(host_.service().mirror().Apply(event));
  }
  std::vector<Result<ApplyResult>> results = host_.loop().Run(All(tasks));
  for (std::size_t i = 0; i < events.size(); ++i) {
    if (!results[i].ok() || *results[i] == ApplyResult::kTooEarly) {
      results[i] = ApplyAfterEarlier(source, events[i]);
    }
    if (!results[i].ok()) {
      return results[i].error().WithContext("event " + events[i].id);
    }
    HF_RETURN_IF_ERROR(Record(events[i], *results[i], Source::kLedger));
  }
  return {};
}

Status EventImport::ApplyLedger(const AdminClient& source) {
  std::vector<Event> batch;
  const auto add_entry = [&](const LedgerEntry& entry) {
    batch.push_back(MakeEvent(entry, ""));
    return batch.size() < kEventsAtOnce ? Status() : ApplyBatch(source, std::exchange(batch, {}));
  };
  HF_RETURN_IF_ERROR(ForEachEntry(source, add_entry));
  return ApplyBatch(source, batch);
}

}  // namespace holdfast::orders
