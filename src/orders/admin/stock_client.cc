// Reads items, operations and ledger entries for an import.
#include "orders/admin/stock_client.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/value_text.h"
#include "common/fetch/fetch.h"
#include "orders/api/input.h"

namespace holdfast::orders {
namespace {

// Release 98848d7 does not report the format of its tables.
struct TableFormat {
  std::int64_t format = 1;
  static void Fields(auto& self, auto& io) { io.Maybe("format", self.format); }
};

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

std::int64_t GetFileQuantity(const Metadata& metadata, std::int64_t sent) {
  const auto given = metadata.find(kFileQuantityKey);
  return given == metadata.end() ? sent
                                 : static_cast<std::int64_t>(ParseCount(given->second).value_or(0));
}

std::optional<StockReset> ToReset(const StockEntry& entry) {
  if (entry.kind != "count" && entry.kind != "remove") {
    return std::nullopt;
  }
  Metadata metadata = entry.metadata;
  const Result<WallTime> as_of = ParseTime(kAsOfKey, metadata[kAsOfKey]);
  return StockReset{.operation = entry.operation,
                    .removes = entry.kind == "remove",
                    .quantity = GetFileQuantity(metadata, entry.counted.value_or(0)),
                    .time = as_of.ok() ? *as_of : entry.at,
                    .has_as_of = as_of.ok(),
                    .recount_of = metadata[kRecountKey]};
}

}  // namespace

Booking StockOperation::ToBooking(std::string known_key) const {
  Booking booking{.key = std::move(known_key), .failure = failure.detail};
  booking.state = state == State::kReconciling ? State::kPending : state;
  const Metadata metadata = request.metadata.value_or(entry.metadata);
  if (state == State::kCommitted) {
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
  booking.quantity = GetFileQuantity(metadata, booking.quantity);
  for (const auto& [name, value] : metadata) {
    if (name.starts_with(kContinuedFilePrefix)) {
      booking.continued_files.push_back(name.substr(kContinuedFilePrefix.size()));
    }
  }
  return booking;
}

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

Task<Result<std::int64_t>> StockClient::ReadFormat() {
  const std::string path = "/v1/status";
  const auto service = co_await ReadIfFound<TableFormat>(sender_, path);
  if (!service.ok()) {
    co_return service.error();
  }
  co_return service->value_or(TableFormat()).format;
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

Task<Result<std::optional<StockOperation>>> StockClient::ReadByKey(const std::string& key) {
  return ReadIfFound<StockOperation>(sender_, "/v1/operations?idempotency_key=" + key);
}

Task<Result<std::optional<StockOperation>>> StockClient::ReadById(const std::string& id) {
  return ReadIfFound<StockOperation>(sender_, "/v1/operations/" + id);
}

Task<Status> StockClient::ReadLedger(std::string sku, WallTime since, EntryVisitor visit) {
  const std::string query = fmt::format("/v1/ledger?item={}&since={}&sort=newest&limit=200&page=",
                                        fetch::PercentEncode(sku), TimeText(since));
  std::string next;
  do {
    const std::string path = query + next;
    const auto read = co_await ReadIfFound<StockEntryPage>(sender_, path);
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

Task<Result<LaterEntries>> StockClient::ReadLaterEntries(std::string sku, WallTime since) {
  LaterEntries later;
  const EntryVisitor add = [&](const StockEntry& entry) {
    if (std::optional<StockReset> reset = ToReset(entry); reset.has_value()) {
      later.last_reset = later.last_reset.value_or(std::move(*reset));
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
  const Status read = co_await ReadLedger(sku, since, add);
  if (!read.ok()) {
    co_return read.error();
  }
  // Returns that exceed the sales add units, as a receipt does.
  later.received += std::max<std::int64_t>(0, -later.gone);
  later.gone = std::max<std::int64_t>(0, later.gone);
  co_return later;
}

Task<Result<std::optional<StockReset>>> StockClient::ReadLastReset(std::string sku,
                                                                   WallTime since) {
  std::optional<StockReset> last;
  const EntryVisitor find = [&](const StockEntry& entry) {
    last = ToReset(entry);
    return !last.has_value();
  };
  const Status read = co_await ReadLedger(sku, since, find);
  // Tables of format 1 have neither counts nor a list by item.
  if (!read.ok() && read.error().code != ErrorCode::kInvalidArgument) {
    co_return read.error();
  }
  co_return last;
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
    const std::string key = MakeBatchKey(options, sku, number);
    const auto operation = co_await ReadByKey(key);
    if (!operation.ok()) {
      co_return operation.error();
    }
    if (operation->has_value()) {
      item.batch_keys = number;
      item.bookings.resize(options.add ? item.bookings.size() : 0);
      item.bookings.push_back((*operation)->ToBooking(key));
    } else {
      unused = number;
    }
  }
  co_return Status();
}

}  // namespace holdfast::orders
