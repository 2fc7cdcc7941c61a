// The two passes of an import: one that only reads, and one that sends an operation for each row.
#include "orders/admin/stock_import.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string_view>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/id.h"
#include "common/base/status_macros.h"
#include "common/fetch/fetch.h"
#include "orders/admin/stock_cells.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

// This many rows are checked for another caller's batch. An import begins with its first rows.
constexpr std::size_t kOtherCallerRowsMax = 12;

// Returns whether a failed response is about one row. Any other would be the same for all rows.
bool IsAboutRow(const AdminResponse& response) {
  const std::string& field = response.body.error().field;
  return response.status == 422 ||
         (response.status == 400 &&
          (field == "sku" || field == "currency" || field == "shards" || field == "quantity"));
}

AdminRequest MakeRowRequest(const StockFile& file, StockRow row, const RowProgress& progress) {
  const bool add = file.options.add;
  Metadata metadata;
  if (!add && progress.quantity != row.quantity) {
    metadata[kFileQuantityKey] = std::to_string(row.quantity);
  }
  if (file.options.has_time()) {
    metadata[kAsOfKey] = TimeText(*file.options.as_of);
  }
  if (!file.options.batch.empty()) {
    metadata[kFileIdKey] = file.id;
  }
  const bool takes_back = progress.quantity < 0;
  row.quantity = progress.quantity;
  row.currency = takes_back ? "" : progress.currency;
  row.shards = takes_back ? 0 : row.shards;
  const char* route = !add ? "counts" : takes_back ? "adjustments" : "receipts";
  return {"POST", fmt::format("/v1/items/{}/{}", fetch::PercentEncode(progress.sku), route),
          progress.pending_body.empty() ? MakeStockBody(row, metadata) : progress.pending_body,
          progress.key};
}

// Returns the units of the row's item that are available once the row is imported.
std::int64_t PredictAvailable(const StockFileOptions& options, const RowProgress& row) {
  const ItemStock item = row.item.value_or(ItemStock());
  if (row.state != RowProgress::kReady) {
    return item.available;
  }
  return options.add ? item.available + row.quantity : row.quantity - item.reserved;
}

WallTime GetFirstBookingTime(const ItemHistory& item) {
  WallTime first = kEndOfTime;
  for (const Booking& booking : item.bookings) {
    first = std::min(first, booking.at);
  }
  return first;
}

}  // namespace

StockImport::StockImport(const StockFile& file, RetryingSender& sender, std::size_t concurrency)
    : file_(file),
      client_(sender, concurrency),
      rows_(file.rows.size()),
      keys_(file.options.batch.empty() ? KeyKind::kOfFile : KeyKind::kOfBatch),
      warnings_(file.warnings) {
  HF_CHECK(file.problems.empty() && !file.rows.empty(), "only a valid file is imported");
}

Task<Status> StockImport::Check() {
  const StockClient::Step read_row = [this](std::size_t row) { return ReadRow(row); };
  Status status = co_await client_.ForEach(rows_.size(), read_row);
  HF_CO_RETURN_IF_ERROR(status);
  for (std::size_t row = 0; row < rows_.size(); ++row) {
    items_[rows_[row].sku].rows.push_back(row);
  }
  status = co_await ForEachItem(&StockImport::ReadItem);
  HF_CO_RETURN_IF_ERROR(status);
  if (file_.options.correct && delivered_at_ < kEndOfTime) {
    status = co_await ForEachItem(&StockImport::ReadSinceDelivery);
    HF_CO_RETURN_IF_ERROR(status);
  }
  PlanImport(file_, items_, keys_, resumed_, rows_);
  HF_CHECK(Count(RowProgress::kUnchecked) == 0, "a check that succeeds has decided every row");
  status = co_await ForEachItem(&StockImport::WarnOfRepeatedCount);
  HF_CO_RETURN_IF_ERROR(status);
  status = co_await WarnOfItemsOnSale();
  HF_CO_RETURN_IF_ERROR(status);
  WarnOfRows();
  CollectRowWarnings();
  co_return Status();
}

// An item that a correction adds to the delivery has arrived with the others.
Task<Status> StockImport::ReadSinceDelivery(const std::string& sku, ItemHistory& item) {
  item.since = item.bookings.empty() ? delivered_at_ : GetFirstBookingTime(item);
  const Result<LaterEntries> later = co_await client_.ReadLaterEntries(sku, item.since);
  HF_CO_RETURN_IF_ERROR(later);
  item.later = *later;
  co_return Status();
}

// The file may be a new count with the same numbers, which only its user can know.
Task<Status> StockImport::WarnOfRepeatedCount(const std::string& sku, ItemHistory& item) {
  RowProgress& progress = rows_[item.rows.front()];
  if (file_.options.add || progress.state != RowProgress::kImportedBefore ||
      !item.stock.has_value()) {
    co_return Status();
  }
  const Result<LaterEntries> later =
      co_await client_.ReadLaterEntries(sku, progress.booked_at, progress.booked_operation);
  if (!later.ok()) {
    // A damaged entry must not keep an import from being resumed.
    co_return later.error().code == ErrorCode::kCorrupt ? Status() : Status(later.error());
  }
  if (later->last_reset.has_value() || (later->received > 0 && !file_.options.has_time())) {
    progress.warnings.emplace_back(
        "a row was imported before and is left alone, but its item has been counted or has gained "
        "units since: if this file is a new count, pass its time as --as-of");
  }
  co_return Status();
}

// Names the rows that are marked as not for sale, and whose items will have available units.
Task<Status> StockImport::WarnOfItemsOnSale() {
  std::set<std::size_t> on_sale;
  for (std::size_t i = 0; i < rows_.size(); ++i) {
    if (file_.not_for_sale.contains(file_.rows[i].line) &&
        PredictAvailable(file_.options, rows_[i]) > 0) {
      on_sale.insert(file_.rows[i].line);
    }
  }
  // A skipped row is looked up by its name as it is written, and by that without an apostrophe.
  std::vector<std::pair<std::size_t, std::string>> skipped;
  for (const auto& [line, written] : file_.not_for_sale) {
    for (const std::string& sku :
         std::set{written, UnescapeSku(written, file_.is_from_shopify())}) {
      if (!items_.contains(sku)) {
        skipped.emplace_back(line, sku);
      }
    }
  }
  const StockClient::Step read = [&](std::size_t i) -> Task<Status> {
    const auto item = co_await client_.ReadItem(skipped[i].second);
    HF_CO_RETURN_IF_ERROR(item);
    if (item->value_or(ItemStock()).available > 0) {
      on_sale.insert(skipped[i].first);
    }
    co_return Status();
  };
  const Status status = co_await client_.ForEach(skipped.size(), read);
  if (!on_sale.empty()) {
    warnings_.push_back(
        fmt::format("the file marks a product as not for sale, but its item is on sale here ({}): "
                    "count it as 0 "
                    "to stop that",
                    DescribeLines({on_sale.begin(), on_sale.end()})));
  }
  co_return status;
}

// Chooses the name of the row's item, and looks for an operation under the keys of this file.
Task<Status> StockImport::ReadRow(std::size_t row) {
  const StockRow& from = file_.rows[row];
  RowProgress& progress = rows_[row];
  progress.sku = from.sku;
  if (!from.escaped_sku.empty()) {
    const auto escaped = co_await client_.ReadItem(from.escaped_sku);
    if (!escaped.ok()) {
      co_return escaped.error();
    }
    progress.sku = escaped->has_value() ? from.escaped_sku : from.sku;
  }
  const StockFileOptions& options = file_.options;
  const std::string timed_key = options.has_time() ? MakeTimedKey(options, from) : "";
  for (const std::string* key : {&timed_key, &from.key, &from.released_key}) {
    if (key->empty() || progress.state != RowProgress::kUnchecked) {
      continue;
    }
    const auto earlier = co_await client_.ReadBooking(*key);
    HF_CO_RETURN_IF_ERROR(earlier);
    if (earlier->has_value() && !MatchesTime(options, **earlier)) {
      progress.needs_timed_key = true;
    } else if (earlier->has_value()) {
      AdoptBooking(**earlier, progress);
      resumed_ = resumed_ || progress.state != RowProgress::kRefused;
      if (key != &timed_key) {
        keys_ = key == &from.key ? KeyKind::kOfFile : KeyKind::kOfRelease;
      }
    }
  }
  ++reads_;
  co_return Status();
}

Task<Status> StockImport::ReadStock(const std::string& sku, ItemHistory& item) {
  const auto stock = co_await client_.ReadItem(sku);
  if (!stock.ok()) {
    co_return stock.error();
  }
  item.stock = *stock;
  if (file_.options.has_time()) {
    item.since = file_.options.as_of.value_or(kEndOfTime);
    const Result<LaterEntries> later = co_await client_.ReadLaterEntries(sku, item.since);
    if (!later.ok()) {
      co_return later.error();
    }
    item.later = *later;
  }
  co_return Status();
}

Task<Status> StockImport::ReadItem(const std::string& sku, ItemHistory& item) {
  const StockFileOptions& options = file_.options;
  Status status = co_await ReadStock(sku, item);
  if (status.ok() && !options.batch.empty()) {
    status = co_await client_.ReadBatch(options, sku, item);
    delivered_at_ = std::min(delivered_at_, GetFirstBookingTime(item));
  }
  reads_ += item.rows.size();
  HF_CO_RETURN_IF_ERROR(status);
  // Keys belong to a caller, so only the ledger shows another caller's use of the name.
  if (options.add && keys_ == KeyKind::kOfBatch && item.stock.has_value() &&
      item.bookings.empty() && item.rows.front() < kOtherCallerRowsMax) {
    const auto caller = co_await client_.FindCallerOfKey(sku, MakeBatchKey(options, sku, 1));
    HF_CO_RETURN_IF_ERROR(caller);
    item.other_caller = *caller;
  }
  co_return Status();
}

// The items are begun in the order of the file.
Task<Status> StockImport::ForEachItem(Task<Status> (StockImport::*step)(const std::string&,
                                                                        ItemHistory&)) {
  std::vector<std::pair<const std::string, ItemHistory>*> ordered;
  for (auto& item : items_) {
    ordered.push_back(&item);
  }
  std::sort(ordered.begin(), ordered.end(), [](const auto* a, const auto* b) {
    return a->second.rows.front() < b->second.rows.front();
  });
  const StockClient::Step run = [&](std::size_t i) {
    return (this->*step)(ordered[i]->first, ordered[i]->second);
  };
  co_return co_await client_.ForEach(ordered.size(), run);
}

void StockImport::WarnOfRows() {
  std::vector<std::size_t> escaped;
  std::vector<std::size_t> sold;
  std::vector<std::size_t> removed;
  std::vector<std::size_t> created;
  std::int64_t gained = 0;
  for (std::size_t i = 0; i < rows_.size(); ++i) {
    const RowProgress& row = rows_[i];
    const ItemStock item = row.item.value_or(ItemStock());
    if (row.state == RowProgress::kReady && row.sku != file_.rows[i].sku) {
      escaped.push_back(file_.rows[i].line);
    }
    if (row.state == RowProgress::kReady && !row.item.has_value() && row.quantity > 0) {
      created.push_back(file_.rows[i].line);
    }
    if (row.state == RowProgress::kImportedBefore && !row.item.has_value()) {
      removed.push_back(file_.rows[i].line);
    }
    if (row.state == RowProgress::kReady && !file_.options.add && item.sold > 0 &&
        row.quantity > 0) {
      sold.push_back(file_.rows[i].line);
      gained += std::max<std::int64_t>(0, row.quantity - item.on_hand());
    }
  }
  if (!sold.empty() && !file_.options.as_of.has_value()) {
    warnings_.push_back(fmt::format(
        "a count must leave out units that are sold but not yet shipped, or they are sold again; "
        "this one {} items with sales ({})",
        gained > 0 ? fmt::format("adds {} to the stock of", gained) : "includes",
        DescribeLines(sold)));
  }
  const bool is_inventory = file_.layout == StockLayout::kInventoryStates ||
                            file_.layout == StockLayout::kShopifyLocations;
  if (is_inventory && !created.empty()) {
    warnings_.push_back(
        fmt::format("an inventory export does not mark drafts or archived products, so check that "
                    "the new items are for sale ({})",
                    DescribeLines(created)));
  }
  if (!removed.empty()) {
    warnings_.push_back(
        fmt::format("a row was imported before, but its item was removed or has another name ({}): "
                    "to create it, import that row under a new --batch",
                    DescribeLines(removed)));
  }
  if (!escaped.empty()) {
    warnings_.push_back(
        fmt::format("an item exists with the apostrophe in its name, and keeps being used ({})",
                    DescribeLines(escaped)));
  }
}

void StockImport::CollectRowWarnings() {
  const std::string& currency = file_.options.currency;
  std::map<std::string_view, std::vector<std::size_t>> lines;
  for (std::size_t i = 0; i < rows_.size(); ++i) {
    RowProgress& row = rows_[i];
    if (!row.booked_operation.empty() && !currency.empty() && file_.rows[i].currency.empty() &&
        row.item.has_value() && row.item->currency != currency) {
      row.warnings.emplace_back(
          "--currency does not change an item that was imported before: to replace its currency, "
          "count it in a file with the column currency");
    }
    for (const std::string_view warning : row.warnings) {
      lines[warning].push_back(file_.rows[i].line);
    }
  }
  for (const auto& [warning, where] : lines) {
    warnings_.push_back(fmt::format("{} ({})", warning, DescribeLines(where)));
  }
}

Question StockImport::GetQuestion() const {
  Question question = Question::kNone;
  for (const RowProgress& row : rows_) {
    question = std::max(question, row.question);
  }
  return question;
}

bool StockImport::MayApply() const {
  return Count(RowProgress::kUnchecked) == 0 && GetQuestion() <= Question::kCurrency &&
         (resumed_ || Count(RowProgress::kRefused) == 0);
}

Task<Status> StockImport::Apply() {
  HF_CHECK(MayApply(), "nothing is sent before all rows are checked");
  const Status status = co_await ForEachItem(&StockImport::SendItem);
  co_return Count(RowProgress::kReady) == 0 ? Status() : status;
}

std::size_t StockImport::Count(RowProgress::State state) const {
  return static_cast<std::size_t>(std::count_if(
      rows_.begin(), rows_.end(), [&](const RowProgress& row) { return row.state == state; }));
}

// The rows of an item are sent one by one, so that the numbers of its batch keys have no gaps.
Task<Status> StockImport::SendItem(const std::string& /*sku*/, ItemHistory& item) {
  bool refused = false;
  for (const std::size_t row : item.rows) {
    RowProgress& progress = rows_[row];
    if (progress.state != RowProgress::kReady) {
      continue;
    }
    if (refused && keys_ == KeyKind::kOfBatch) {
      progress.state = RowProgress::kRefused;
      progress.problem = "an earlier row of the same item was refused";
      continue;
    }
    HF_CO_RETURN_IF_ERROR(client_.status());
    const Status status = co_await SendRow(file_.rows[row], item, progress);
    HF_CO_RETURN_IF_ERROR(status);
    refused = progress.state == RowProgress::kRefused;
  }
  co_return Status();
}

Task<Status> StockImport::SendRow(const StockRow& row, ItemHistory& item, RowProgress& progress) {
  const StockFileOptions& options = file_.options;
  // The check of a large file takes a while, during which units are sold and reservations end.
  if (!options.add && progress.pending_body.empty() &&
      (options.has_time() || progress.quantity != row.quantity)) {
    const Status read = co_await ReadStock(progress.sku, item);
    if (!read.ok() || SkipIfOvertaken(item, progress)) {
      co_return read;
    }
    SetCountedUnits(file_, item, progress);
  }
  AdminRequest request = MakeRowRequest(file_, row, progress);
  const AdminResponse response = co_await client_.Send(std::move(request));
  if (response.body.ok()) {
    progress.state = RowProgress::kImported;
  } else if (IsAboutRow(response)) {
    progress.state = RowProgress::kRefused;
    progress.problem = response.body.error().message;
    progress.is_key_spent = response.status == 422;
  } else {
    co_return response.body.error().WithContext(fmt::format("line {}", row.line));
  }
  co_return Status();
}

}  // namespace holdfast::orders
