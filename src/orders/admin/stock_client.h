// The reads that an import makes through the API, and the limit on its requests in flight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "orders/admin/admin_request.h"
#include "orders/admin/stock_plan.h"

namespace holdfast::orders {

// The metadata key under which a count keeps the file's quantity, if it has sent another.
inline constexpr const char* kFileQuantityKey = "file_quantity";
// A count keeps its time `as_of` under this key.
inline constexpr const char* kAsOfKey = "as_of";
// The operation of a named batch keeps the digest of its file under this key. One that was stored
// in format 1 has no metadata, and may have the digest in its note, after the prefix.
inline constexpr const char* kFileIdKey = "import";
inline constexpr std::string_view kFileIdNotePrefix = "import ";

class StockClient {
 public:
  using Step = std::function<Task<Status>(std::size_t)>;

  StockClient(RetryingSender& sender, std::size_t concurrency);

  // Runs `step` concurrently for the numbers below `count`, until one of them fails or Stop() is
  // called. Succeeds if all of them have succeeded.
  Task<Status> ForEach(std::size_t count, Step step);
  // Ends this and all later calls of ForEach() with `why`, once the running steps have returned.
  void Stop(Error why);
  // This is the error that has stopped the client, if any.
  const Status& status() const { return status_; }
  Task<AdminResponse> Send(AdminRequest request) { return sender_.Send(std::move(request)); }

  // These return nothing if there is no such record.
  Task<Result<std::optional<ItemStock>>> ReadItem(std::string sku);
  Task<Result<std::optional<Booking>>> ReadBooking(std::string key);
  // Returns what has happened to the item from the time `since` on, and after the operation `after`
  // if that is given.
  Task<Result<LaterEntries>> ReadLaterEntries(std::string sku, WallTime since,
                                              std::string after = "");
  // Returns who has used the idempotency key in one of the item's recent entries, or an empty text.
  Task<Result<std::string>> FindCallerOfKey(std::string sku, std::string key);
  // Fills in `bookings` and `batch_keys` from the keys of the named batch.
  Task<Status> ReadBatch(const StockFileOptions& options, std::string sku, ItemHistory& item);

 private:
  Task<> RunWorker(const Step& step, std::size_t count, std::size_t& next, std::size_t& done);

  RetryingSender& sender_;
  const std::size_t concurrency_;
  Status status_;
};

}  // namespace holdfast::orders
