// Matches the rows of a file with their earlier bookings, and predicts the service's refusals.
#include "orders/admin/stock_plan.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "orders/admin/stock_cells.h"
#include "orders/core/json.h"
#include "orders/core/new_item.h"

namespace holdfast::orders {
namespace {

void RefuseRow(RowProgress& progress, std::string problem, Question question = Question::kNone) {
  progress.state = RowProgress::kRefused;
  progress.problem = std::move(problem);
  progress.question = question;
}

// Returns why the service would refuse the request for the row, or an empty string.
std::string PredictRefusal(const StockFileOptions& options, const StockRow& row,
                           const RowProgress& request) {
  const std::optional<ItemStock>& item = request.item;
  const std::string sku = Quoted(request.sku);
  const std::string& currency = request.currency;
  if (request.quantity < 0) {
    const std::int64_t available = item.value_or(ItemStock()).available;
    return available >= -request.quantity
               ? ""
               : fmt::format("the correction takes back {} of {}, but only {} are available",
                             -request.quantity, sku, available);
  }
  if (!currency.empty() && currency != item.value_or(ItemStock()).currency &&
      !CheckNewCurrency(currency, options.extra_currencies).ok()) {
    return fmt::format("currency {} is not in ISO 4217: correct it, or pass --allow-currency",
                       currency);
  }
  if (!item.has_value()) {
    const Status named = CheckNewSkuCell(request.sku);
    return named.ok() ? "" : named.error().message;
  }
  if (options.add && !currency.empty() && currency != item->currency) {
    return fmt::format("{} is sold in {}, not in {}", sku,
                       item->currency.empty() ? "any currency" : item->currency, currency);
  }
  if (row.shards > 0 && row.shards < item->shards) {
    return fmt::format("{} has {} shards, and their number only grows", sku, item->shards);
  }
  if (!options.add && request.quantity < item->reserved) {
    return fmt::format(
        "{} of {} counted, but {} are reserved: include them in the count, or release the "
        "reservations first",
        request.quantity, sku, item->reserved);
  }
  return "";
}

class ItemPlanner {
 public:
  ItemPlanner(const StockFile& file, const ItemHistory& item, KeyKind keys,
              std::vector<RowProgress>& progress)
      : file_(file), item_(item), keys_(keys), progress_(progress), batch_keys_(item.batch_keys) {
    for (const std::size_t row : item.rows) {
      progress[row].item = item.stock;
      if (progress[row].state == RowProgress::kUnchecked) {
        open_.push_back(row);
      }
    }
  }

  void PlanCount();
  void PlanDelivery();

 private:
  const Booking* FindBooking(State state) const;
  void PlanCorrection(std::int64_t difference);
  void PlanRequest(std::size_t row, std::int64_t quantity, KeyKind keys);

  const StockFile& file_;
  const ItemHistory& item_;
  const KeyKind keys_;
  std::vector<RowProgress>& progress_;
  std::size_t batch_keys_;
  // The rows for which nothing was sent under the keys of this file.
  std::vector<std::size_t> open_;
};

const Booking* ItemPlanner::FindBooking(State state) const {
  const auto found = std::find_if(item_.bookings.begin(), item_.bookings.end(),
                                  [&](const Booking& one) { return one.state == state; });
  return found == item_.bookings.end() ? nullptr : &*found;
}

void ItemPlanner::PlanRequest(std::size_t row, std::int64_t quantity, KeyKind keys) {
  const StockRow& from = file_.rows[row];
  const StockFileOptions& options = file_.options;
  RowProgress& progress = progress_[row];
  if (SkipIfOvertaken(item_, progress)) {
    return;
  }
  // A failed operation is deleted in time. A later key would then follow a gap, and be overlooked.
  // Only a count with a time has another key to use.
  const Booking* failed = FindBooking(State::kFailed);
  if (failed != nullptr && !options.as_of.has_value()) {
    AdoptBooking(*failed, progress);
    return;
  }
  const bool is_timed =
      failed != nullptr || (keys != KeyKind::kOfBatch && progress.needs_timed_key);
  progress.quantity = quantity;
  progress.currency =
      from.currency.empty() && !item_.stock.has_value() ? options.currency : from.currency;
  if (std::string problem = PredictRefusal(options, from, progress); !problem.empty()) {
    RefuseRow(progress, std::move(problem));
  } else if (!options.add && !item_.stock.has_value() && progress.currency.empty()) {
    RefuseRow(progress,
              fmt::format("there is no item {}: correct the name, or give a currency to create it",
                          Quoted(progress.sku)),
              Question::kCurrency);
  } else {
    if (!item_.stock.has_value() && MayBeDate(progress.sku)) {
      progress.warnings.emplace_back(
          "a new item is named like a date, which a spreadsheet may have made of its SKU");
    }
    progress.state = RowProgress::kReady;
    progress.key = is_timed                    ? MakeTimedKey(options, from)
                   : keys == KeyKind::kOfBatch ? MakeBatchKey(options, progress.sku, ++batch_keys_)
                   : keys == KeyKind::kOfRelease && !from.released_key.empty() ? from.released_key
                                                                               : from.key;
  }
}

void ItemPlanner::PlanCount() {
  const ItemStock stock = item_.stock.value_or(ItemStock());
  const Booking* last = item_.bookings.empty() ? nullptr : &item_.bookings.back();
  for (const std::size_t row : open_) {
    const StockRow& from = file_.rows[row];
    RowProgress& progress = progress_[row];
    const bool is_defined = item_.stock.has_value() && from.shards <= stock.shards &&
                            (from.currency.empty() || from.currency == stock.currency);
    const bool is_unchanged = last != nullptr && MatchesTime(file_.options, *last) &&
                              (last->file_id == file_.id || last->quantity == from.quantity);
    if (row != item_.rows.front()) {
      RefuseRow(progress, fmt::format("{} is also counted in line {}: keep one row",
                                      Quoted(progress.sku), file_.rows[item_.rows.front()].line));
    } else if (is_unchanged && (is_defined || last->state != State::kCommitted)) {
      AdoptBooking(*last, progress);
    } else if (FindBooking(State::kPending) != nullptr) {
      RefuseRow(progress, "an earlier count of this batch is still pending: try again later");
    } else if (file_.layout != StockLayout::kPlain && !file_.options.as_of.has_value() &&
               stock.sold > 0 && from.quantity > 0) {
      RefuseRow(progress,
                fmt::format("{} of {} were sold here, and the export may still include them",
                            stock.sold, Quoted(progress.sku)),
                Question::kSales);
    } else {
      SetCountedUnits(file_, item_, progress);
      PlanRequest(row, progress.quantity, keys_);
    }
  }
}

void ItemPlanner::PlanCorrection(std::int64_t difference) {
  HF_CHECK(difference != 0, "the batch has booked another quantity");
  const std::size_t row = open_.empty() ? item_.rows.front() : open_.front();
  std::int64_t wanted = 0;
  for (const std::size_t one : item_.rows) {
    wanted += file_.rows[one].quantity;
  }
  if (!file_.options.correct) {
    RefuseRow(progress_[row],
              fmt::format("this batch has booked {} of {}, but the file has {}",
                          wanted - difference, Quoted(progress_[row].sku), wanted),
              Question::kCorrection);
  } else if (FindBooking(State::kPending) != nullptr) {
    RefuseRow(progress_[row], "an earlier row of this batch is still pending: try again later");
  } else if (wanted > 0 || !item_.later.last_reset.value_or(StockReset()).removes) {
    // A removal has taken back all units, which is what a quantity of zero asks for.
    PlanRequest(row, difference, KeyKind::kOfBatch);
  }
}

void ItemPlanner::PlanDelivery() {
  std::multimap<std::int64_t, const Booking*> unmatched;
  std::int64_t difference = 0;
  for (const Booking& booking : item_.bookings) {
    if (booking.state != State::kFailed) {
      unmatched.emplace(booking.quantity, &booking);
      difference -= booking.quantity;
    }
  }
  std::vector<std::size_t> added;
  for (const std::size_t row : open_) {
    const std::int64_t quantity = file_.rows[row].quantity;
    difference += quantity;
    progress_[row].state = quantity == 0 ? RowProgress::kSkipped : RowProgress::kImportedBefore;
    if (const auto same = unmatched.find(quantity); same != unmatched.end()) {
      AdoptBooking(*same->second, progress_[row]);
      unmatched.erase(same);
    } else if (quantity > 0) {
      added.push_back(row);
    }
  }
  if (unmatched.empty()) {
    for (const std::size_t row : added) {
      PlanRequest(row, file_.rows[row].quantity, keys_);
    }
  } else if (difference != 0) {
    PlanCorrection(difference);
  } else if (const Booking* pending = FindBooking(State::kPending); pending != nullptr) {
    AdoptBooking(*pending, progress_[item_.rows.front()]);
  }
}

// Returns the last operation of the named batch on any item of the file, or null.
const Booking* FindNewestBooking(const ItemHistories& items) {
  const Booking* newest = nullptr;
  for (const auto& [sku, item] : items) {
    for (const Booking& booking : item.bookings) {
      newest = newest == nullptr || booking.at >= newest->at ? &booking : newest;
    }
  }
  return newest;
}

// An unchanged row of an edited count may have been copied or counted again. That matters only if
// the stock has changed since.
void RefuseOutdatedCounts(const StockFile& file, const ItemHistories& items,
                          std::vector<RowProgress>& progress) {
  for (const auto& [sku, item] : items) {
    RowProgress& row = progress[item.rows.front()];
    RowProgress counted;
    SetCountedUnits(file, item, counted);
    const std::int64_t on_hand = item.stock.value_or(ItemStock()).on_hand();
    if (row.state == RowProgress::kImportedBefore && counted.quantity != on_hand) {
      RefuseRow(row,
                fmt::format("this batch has counted {} of {} before, but the stock is now {}",
                            file.rows[item.rows.front()].quantity, Quoted(sku), on_hand),
                Question::kCountTime);
    }
  }
}

// A row that equals an earlier one may be the same goods, or more of them.
void RefuseBookedItems(const ItemHistories& items, std::vector<RowProgress>& progress) {
  for (const auto& [sku, item] : items) {
    RowProgress& row = progress[item.rows.front()];
    if (!item.bookings.empty() && row.state != RowProgress::kRefused) {
      RefuseRow(row, fmt::format("this batch has booked {} before", Quoted(sku)),
                Question::kCorrection);
    }
  }
}

// Keeps a file from skipping rows that another file has booked under the same name. Where the batch
// has not recorded its file, one that has nothing to add is taken for a repeat.
void CheckReusedBatch(const StockFile& file, const ItemHistories& items, const Booking& newest,
                      std::vector<RowProgress>& progress) {
  if (newest.file_id == file.id || file.options.correct || file.options.as_of.has_value()) {
    return;
  }
  const auto is_new = [](const RowProgress& row) {
    return row.state == RowProgress::kRefused ||
           (row.state == RowProgress::kReady && row.pending_body.empty());
  };
  const auto is_changed = [](const RowProgress& row) {
    return row.question == Question::kCorrection;
  };
  if (newest.file_id.empty() && std::none_of(progress.begin(), progress.end(), is_new)) {
    for (RowProgress& row : progress) {
      if (file.options.add && row.state == RowProgress::kImportedBefore) {
        row.warnings.emplace_back(
            "this batch has booked the same quantities before, so they are not added: if this is "
            "another delivery, pass a new --batch");
      }
    }
  } else if (!file.options.add) {
    RefuseOutdatedCounts(file, items, progress);
  } else if (std::none_of(progress.begin(), progress.end(), is_changed)) {
    RefuseBookedItems(items, progress);
  }
}

}  // namespace

bool MatchesTime(const StockFileOptions& options, const Booking& booking) {
  return !options.as_of.has_value() ||
         (options.has_time() && booking.as_of == TimeText(*options.as_of));
}

void AdoptBooking(const Booking& booking, RowProgress& progress) {
  if (booking.state == State::kFailed) {
    RefuseRow(progress, "an earlier run was refused: " + booking.failure);
    progress.is_key_spent = true;
  } else if (booking.state == State::kCommitted) {
    progress.state = RowProgress::kImportedBefore;
    progress.booked_operation = booking.operation;
    progress.booked_at = booking.at;
  } else {
    // A pending operation may still commit, so only the service can say what becomes of it.
    progress.state = RowProgress::kReady;
    progress.sku = booking.sku;
    progress.key = booking.key;
    progress.quantity = booking.quantity;
    progress.pending_body = booking.body;
  }
}

bool SkipIfOvertaken(const ItemHistory& item, RowProgress& progress) {
  const std::optional<StockReset>& last = item.later.last_reset;
  if (!last.has_value() || last->time <= item.since) {
    return false;
  }
  progress.state = RowProgress::kSkipped;
  progress.skip_reason = SkipReason::kOvertaken;
  progress.warnings = {
      "a row is skipped, because its item was counted or removed after the time of this count or "
      "delivery: if its stock is wrong, count it again"};
  return true;
}

void SetCountedUnits(const StockFile& file, const ItemHistory& item, RowProgress& progress) {
  HF_CHECK(!file.options.add && item.later.received >= 0, "the row is a count");
  const ItemStock stock = item.stock.value_or(ItemStock());
  const std::int64_t left = file.rows[item.rows.front()].quantity - item.later.gone;
  // Goods are often on the shelf before they are booked, so a count's surplus may be those goods.
  const std::int64_t kept =
      std::clamp<std::int64_t>(stock.on_hand() - left, 0, item.later.received);
  progress.quantity = std::max<std::int64_t>(0, left + kept);
  if (kept < item.later.received) {
    progress.warnings.emplace_back(
        "the count may already include units that were received after --as-of, so they are not "
        "all added to it");
  }
  if (file.layout != StockLayout::kPlain && progress.quantity < stock.reserved) {
    progress.quantity = stock.reserved;
    progress.warnings.emplace_back(
        "more units are reserved here than the export has, so none are left available; those "
        "that are released go on sale again, until you import with a later --as-of");
  }
}

void PlanImport(const StockFile& file, const ItemHistories& items, KeyKind keys, bool resumed,
                std::vector<RowProgress>& progress) {
  HF_CHECK(progress.size() == file.rows.size(), "each row has its progress");
  for (const auto& [sku, item] : items) {
    ItemPlanner planner(file, item, keys, progress);
    file.options.add ? planner.PlanDelivery() : planner.PlanCount();
  }
  const Booking* newest = FindNewestBooking(items);
  if (!resumed && newest != nullptr) {
    CheckReusedBatch(file, items, *newest, progress);
  }
  const std::string batch = Quoted(file.options.batch);
  bool is_begun = resumed || newest != nullptr;
  for (const auto& [sku, item] : items) {
    RowProgress& row = progress[item.rows.front()];
    if (!item.other_caller.empty()) {
      is_begun = true;
      RefuseRow(row,
                fmt::format("{} has booked {} in a batch of this name", Quoted(item.other_caller),
                            Quoted(sku)),
                Question::kOtherCaller);
    } else if (!resumed && std::any_of(item.bookings.begin(), item.bookings.end(),
                                       [](const Booking& one) { return one.continues_release; })) {
      RefuseRow(row, fmt::format("release 0.2.0 began the batch {}", batch),
                Question::kReleasedBatch);
    }
  }
  if (file.options.correct && !is_begun) {
    RefuseRow(progress.front(),
              fmt::format("the batch {} has booked neither {} nor another item of this file", batch,
                          Quoted(progress.front().sku)),
              Question::kUnknownBatch);
  }
}

}  // namespace holdfast::orders
