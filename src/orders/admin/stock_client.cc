// Reads items, operations and ledger entries for an import.
#include "orders/admin/stock_client.h"

#include <algorithm>
#include <vector>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/value_text.h"
#include "common/fetch/fetch.h"
#include "orders/api/input.h"
#include "orders/core/json.h"
#include "orders/core/records.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kFileIdDigits = 32;
// Release 0.3.0 set such a metadata key when it added to a batch that release 0.2.0 had begun.
constexpr std::string_view kContinuedFilePrefix = "import-";
// FindCallerOfKey() reads this many entries, so that its cost does not grow with the ledger.
constexpr std::size_t kRecentEntriesMax = 600;

struct ItemDocument {
  ItemStock stock;
  std::int64_t returned = 0;
  std::vector<Verbatim> shards;
  static void Fields(auto& self, auto& io) {
    io("available", self.stock.available)("reserved", self.stock.reserved)("shards", self.shards);
    io.Maybe("currency", self.stock.currency).Maybe("sold", self.stock.sold);
    io.Maybe("returned", self.returned);
  }
};

// The members of a ledger entry that an import uses. The kind is text, so that it may be unknown.
struct StockEntry {
  std::string operation;
  std::string kind;
  WallTime at{};
  std::string principal;
  std::string note;
  Metadata metadata;
  std::optional<std::int64_t> counted;
  Verbatim order;
  std::vector<StockChange> changes;
  static void Fields(auto& self, auto& io) {
    io("operation", self.operation)("kind", self.kind)("at", self.at)("changes", self.changes);
    io.Maybe("principal", self.principal).Maybe("note", self.note).Maybe("metadata", self.metadata);
    io.Maybe("counted", self.counted).Maybe("order", self.order);
  }
};

// The members of an operation that an import uses.
struct StockOperation {
  State state = State::kPending;
  // An operation has the entry once it is committed, and otherwise the request.
  Request request;
  StockEntry entry;
  Failure failure;
  static void Fields(auto& self, auto& io) {
    io("state", self.state).Maybe("request", self.request);
    io.Maybe("result", self.entry).Maybe("failure", self.failure);
  }
};

struct StockEntryPage {
  std::vector<StockEntry> entries;
  std::vector<std::string> damaged;
  std::string next;
  static void Fields(auto& self, auto& io) {
    io("entries", self.entries).Maybe("damaged", self.damaged).Maybe("next_page", self.next);
  }
};

// Reads a document that need not exist.
template <typename T>
Task<Result<std::optional<T>>> ReadIfFound(RetryingSender& sender, std::string target) {
  AdminRequest request{.target = std::move(target)};
  const AdminResponse response = co_await sender.Send(std::move(request));
  Result<T> found = response.body.ok() ? FromJson<T>(*response.body) : response.body.error();
  if (found.ok()) {
    co_return std::optional<T>(std::move(*found));
  }
  // A field means that the path is unknown, and not the record.
  if (found.error().code == ErrorCode::kNotFound && found.error().field != "path") {
    co_return std::optional<T>();
  }
  co_return found.error();
}

// Returns whether more entries are wanted.
using EntryVisitor = std::function<bool(const StockEntry&)>;

// Reads the item's entries from the time `since` on, newest first.
Task<Status> ReadLedger(RetryingSender& sender, std::string sku, WallTime since,
                        EntryVisitor visit) {
  const std::string query = fmt::format("/v1/ledger?item={}&since={}&sort=newest&limit=200&page=",
                                        fetch::PercentEncode(sku), TimeText(since));
  std::string next;
  do {
    const std::string path = query + next;
    const auto read = co_await ReadIfFound<StockEntryPage>(sender, path);
    if (!read.ok()) {
      co_return read.error();
    }
    const StockEntryPage page = read->value_or(StockEntryPage());
    if (!page.damaged.empty()) {
      co_return MakeError(ErrorCode::kCorrupt,
                          fmt::format("the ledger entry {} is damaged", page.damaged.front()));
    }
    if (!std::all_of(page.entries.begin(), page.entries.end(), visit)) {
      break;
    }
    next = page.next;
  } while (!next.empty());
  co_return Status();
}

std::optional<StockReset> ToReset(const StockEntry& entry) {
  if (entry.kind != "count" && entry.kind != "remove") {
    return std::nullopt;
  }
  Metadata metadata = entry.metadata;
  const Result<WallTime> as_of = ParseTime(kAsOfKey, metadata[kAsOfKey]);
  return StockReset{.removes = entry.kind == "remove", .time = as_of.ok() ? *as_of : entry.at};
}

Booking ToBooking(const StockOperation& operation, std::string key) {
  const StockEntry& entry = operation.entry;
  const Request& request = operation.request;
  Booking booking{.key = std::move(key), .failure = operation.failure.detail};
  booking.state = operation.state == State::kReconciling ? State::kPending : operation.state;
  const Metadata metadata = request.metadata.value_or(entry.metadata);
  if (operation.state == State::kCommitted) {
    for (const StockChange& change : entry.changes) {
      booking.sku = change.item;
      booking.quantity += change.by.received;
    }
    booking.quantity = entry.counted.value_or(booking.quantity);
    booking.operation = entry.operation;
    booking.at = entry.at;
  } else {
    booking.sku = request.item;
    booking.quantity = request.quantity;
    booking.body = MakeStockBody({0, request.item, request.quantity, request.currency,
                                  request.shards, request.note, request.reference},
                                 metadata);
  }
  const std::string& note = operation.state == State::kCommitted ? entry.note : request.note;
  if (note.starts_with(kFileIdNotePrefix) &&
      note.size() == kFileIdNotePrefix.size() + kFileIdDigits) {
    booking.file_id = note.substr(kFileIdNotePrefix.size());
  }
  for (const auto& [name, value] : metadata) {
    if (name == kFileQuantityKey) {
      booking.quantity = static_cast<std::int64_t>(ParseCount(value).value_or(0));
    } else if (name == kAsOfKey) {
      booking.as_of = value;
    } else if (name == kFileIdKey) {
      booking.file_id = value;
    } else if (name.starts_with(kContinuedFilePrefix)) {
      booking.continues_release = true;
    }
  }
  return booking;
}

}  // namespace

StockClient::StockClient(RetryingSender& sender, std::size_t concurrency)
    : sender_(sender), concurrency_(concurrency) {
  HF_CHECK(concurrency > 0, "an import makes progress");
}

Task<Status> StockClient::ForEach(std::size_t count, Step step) {
  std::size_t next = 0;
  std::size_t done = 0;
  std::vector<Task<>> workers;
  while (workers.size() < concurrency_) {
    workers.push_back(RunWorker(step, count, next, done));
  }
  co_await All(workers);
  HF_CHECK(done == count || !status_.ok(), "only an error leaves steps undone");
  co_return done == count ? Status() : status_;
}

Task<> StockClient::RunWorker(const Step& step, std::size_t count, std::size_t& next,
                              std::size_t& done) {
  while (status_.ok() && next < count) {
    const Status stepped = co_await step(next++);
    if (stepped.ok()) {
      ++done;
    } else {
      Stop(stepped.error());
    }
  }
  co_return Done();
}

void StockClient::Stop(Error why) {
  if (status_.ok()) {
    status_ = std::move(why);
  }
  sender_.StopRetrying();
}

Task<Result<std::optional<ItemStock>>> StockClient::ReadItem(std::string sku) {
  const std::string path = "/v1/items/" + fetch::PercentEncode(sku);
  const auto item = co_await ReadIfFound<ItemDocument>(sender_, path);
  if (!item.ok()) {
    co_return item.error();
  }
  std::optional<ItemStock> stock;
  if (item->has_value()) {
    stock = (*item)->stock;
    stock->shards = std::ssize((*item)->shards);
    stock->sold -= (*item)->returned;
  }
  co_return stock;
}

Task<Result<std::optional<Booking>>> StockClient::ReadBooking(std::string key) {
  const std::string path = "/v1/operations?idempotency_key=" + key;
  const auto operation = co_await ReadIfFound<StockOperation>(sender_, path);
  if (!operation.ok()) {
    co_return operation.error();
  }
  std::optional<Booking> booking;
  if (operation->has_value()) {
    booking = ToBooking(**operation, key);
  }
  co_return booking;
}

Task<Result<LaterEntries>> StockClient::ReadLaterEntries(std::string sku, WallTime since,
                                                         std::string after) {
  LaterEntries later;
  const EntryVisitor add = [&](const StockEntry& entry) {
    if (entry.operation == after) {
      return false;
    }
    if (const std::optional<StockReset> reset = ToReset(entry); reset.has_value()) {
      later.last_reset = later.last_reset.value_or(*reset);
      return true;
    }
    std::int64_t gained = 0;
    for (const StockChange& change : entry.changes) {
      gained += change.item == sku ? change.by.available + change.by.reserved : 0;
    }
    if (!entry.order.empty() || gained < 0) {
      later.gone -= gained;
    } else {
      later.received += gained;
    }
    return true;
  };
  const Status read = co_await ReadLedger(sender_, sku, since, add);
  if (!read.ok()) {
    co_return read.error();
  }
  // Returns that exceed the sales add units, as a receipt does.
  later.received += std::max<std::int64_t>(0, -later.gone);
  later.gone = std::max<std::int64_t>(0, later.gone);
  co_return later;
}

Task<Result<std::string>> StockClient::FindCallerOfKey(std::string sku, std::string key) {
  std::string caller;
  std::size_t entries = 0;
  const EntryVisitor find = [&](const StockEntry& entry) {
    if (entry.operation.starts_with(HashOfKey(entry.principal, key))) {
      caller = entry.principal;
    }
    return caller.empty() && ++entries < kRecentEntriesMax;
  };
  const Status read = co_await ReadLedger(sender_, sku, WallTime(), find);
  // A damaged entry must not prevent a delivery. Neither must the missing lists of a store that is
  // not upgraded yet prevent a dry run.
  if (!read.ok() && read.error().code != ErrorCode::kCorrupt && read.error().field != "query") {
    co_return read.error();
  }
  co_return caller;
}

Task<Status> StockClient::ReadBatch(const StockFileOptions& options, std::string sku,
                                    ItemHistory& item) {
  // A script may count under one name every night, so the last count is found by bisection.
  std::size_t unused = 0;
  while (unused != item.batch_keys + 1) {
    const std::size_t used = item.batch_keys;
    const std::size_t number = options.add   ? used + 1
                               : unused == 0 ? std::max<std::size_t>(1, 2 * used)
                                             : (used + unused) / 2;
    const auto booking = co_await ReadBooking(MakeBatchKey(options, sku, number));
    if (!booking.ok()) {
      co_return booking.error();
    }
    if (booking->has_value()) {
      item.batch_keys = number;
      item.bookings.resize(options.add ? item.bookings.size() : 0);
      item.bookings.push_back(**booking);
    } else {
      unused = number;
    }
  }
  co_return Status();
}

}  // namespace holdfast::orders
