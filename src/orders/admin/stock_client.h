// The reads that an import makes through the API, and the limit on its requests in flight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "orders/admin/admin_request.h"
#include "orders/admin/stock_plan.h"
#include "orders/core/json.h"

namespace holdfast::orders {

// The metadata key under which a count keeps the file's quantity, if it has sent another.
inline constexpr const char* kFileQuantityKey = "file_quantity";
// A count keeps the time `as_of` under the first key, and StockReset::recount_of under the second.
inline constexpr const char* kAsOfKey = "as_of";
inline constexpr const char* kRecountKey = "recount_of";
// This and a digest are the metadata key by which a row names an earlier file of its batch.
inline constexpr std::string_view kContinuedFilePrefix = "import-";

// The members of a ledger entry that an import uses. The kind is text, so that it may be unknown.
struct StockEntry {
  std::string operation;
  std::string kind;
  WallTime at{};
  std::string principal;
  std::string fingerprint;
  std::string note;
  std::string reference;
  Metadata metadata;
  std::optional<std::int64_t> counted;
  std::optional<Item> item;
  Verbatim order;
  std::vector<StockChange> changes;
  static void Fields(auto& self, auto& io) {
    io("operation", self.operation)("kind", self.kind)("at", self.at)("changes", self.changes);
    io.Maybe("principal", self.principal).Maybe("fingerprint", self.fingerprint);
    io.Maybe("note", self.note).Maybe("reference", self.reference).Maybe("metadata", self.metadata);
    io.Maybe("counted", self.counted).Maybe("item", self.item).Maybe("order", self.order);
  }
};

// The members of an operation that an import uses.
struct StockOperation {
  State state = State::kPending;
  // Retention removes the key.
  std::string key;
  // An operation has the entry once it is committed, and otherwise the request.
  Request request;
  StockEntry entry;
  Failure failure;
  static void Fields(auto& self, auto& io) {
    io("state", self.state).Maybe("idempotency_key", self.key).Maybe("request", self.request);
    io.Maybe("result", self.entry).Maybe("failure", self.failure);
  }

  // The booking has a body unless the operation is committed.
  Booking ToBooking(std::string known_key) const;
};

class StockClient {
 public:
  using Step = std::function<Task<Status>(std::size_t)>;
  // Returns whether more entries are wanted.
  using EntryVisitor = std::function<bool(const StockEntry&)>;

  StockClient(RetryingSender& sender, std::size_t concurrency);

  // Runs `step` concurrently for the numbers below `count`, until one of them fails or Stop() is
  // called. Succeeds if all of them have succeeded.
  Task<Status> ForEach(std::size_t count, Step step);
  // Ends this and all later calls of ForEach() with `why`, once the running steps have returned.
  void Stop(Error why);
  // This is the error that has stopped the client, if any.
  const Status& status() const { return status_; }
  Task<AdminResponse> Send(AdminRequest request) { return sender_.Send(std::move(request)); }

  Task<Result<std::int64_t>> ReadFormat();
  // These return nothing if there is no such record.
  Task<Result<std::optional<ItemStock>>> ReadItem(std::string sku);
  Task<Result<std::optional<StockOperation>>> ReadByKey(const std::string& key);
  Task<Result<std::optional<StockOperation>>> ReadById(const std::string& id);
  // Reads the item's entries from the time `since` on, newest first.
  Task<Status> ReadLedger(std::string sku, WallTime since, EntryVisitor visit);
  // Returns what has happened to the item from the time `since` on.
  Task<Result<LaterEntries>> ReadLaterEntries(std::string sku, WallTime since);
  // Returns the item's last count or removal from the time `since` on.
  Task<Result<std::optional<StockReset>>> ReadLastReset(std::string sku, WallTime since);
  // Fills in `bookings` and `batch_keys` from the keys of the named batch.
  Task<Status> ReadBatch(const StockFileOptions& options, std::string sku, ItemHistory& item);

 private:
  Task<> RunWorker(const Step& step, std::size_t count, std::size_t& next, std::size_t& done);

  RetryingSender& sender_;
  const std::size_t concurrency_;
  Status status_;
};

}  // namespace holdfast::orders
