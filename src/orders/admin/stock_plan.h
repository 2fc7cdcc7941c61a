// Decides what an import sends for each row, given what earlier runs have booked. There is no I/O
// here.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/time.h"
#include "orders/admin/stock_file.h"
#include "orders/core/model.h"

namespace holdfast::orders {

// An item as the service reports it.
struct ItemStock {
  std::string currency;
  std::int64_t available = 0;
  std::int64_t reserved = 0;
  std::int64_t shards = 0;
  // The units that were sold and not taken back. The service does not know which have been shipped.
  std::int64_t sold = 0;

  // Returns the units that a count sets.
  std::int64_t on_hand() const { return available + reserved; }
};

// An operation that an earlier run of an import has sent.
struct Booking {
  std::string key = {};
  State state = State::kPending;
  // The item, and the quantity that the file had or that a correction has added.
  std::string sku = {};
  std::int64_t quantity = 0;
  // The JSON body of the request, unless the operation is committed.
  std::string body = {};
  // Why the operation failed, if it did.
  std::string failure = {};
  // The time of a count as text, if it had one.
  std::string as_of = {};
  // The digest of the file, if the operation belongs to a named batch and has recorded it.
  std::string file_id = {};
  // Whether release 0.2.0 began the batch, whose keys then do not show all that it has booked.
  bool continues_release = false;
  // The ID and the time of the operation, once it is committed.
  std::string operation = {};
  WallTime at = kEndOfTime;
};

// A count or a removal, either of which replaces the stock that the item had.
struct StockReset {
  bool removes = false;
  // The time at which the new stock was true.
  WallTime time{};
};

// What has happened to an item from some time on.
struct LaterEntries {
  std::optional<StockReset> last_reset = {};
  // The units that were sold or written off, and those that were added other than by a count.
  std::int64_t gone = 0;
  std::int64_t received = 0;
};

// What the user must decide before refused rows can be imported.
enum class Question {
  kNone,
  kCurrency,
  kSales,
  kCountTime,
  kCorrection,
  kUnknownBatch,
  kReleasedBatch,
  kOtherCaller
};

struct RowProgress {
  enum State {
    kUnchecked,
    // The row is to be sent, or it was sent and its outcome is not known.
    kReady,
    kImported,
    // An earlier run has imported the row.
    kImportedBefore,
    // The row is not sent, for `skip_reason`.
    kSkipped,
    kRefused
  };
  State state = kUnchecked;
  // The name of the row's item, which has the row's apostrophe if such an item exists.
  std::string sku;
  // The item at the time of the check, if it existed.
  std::optional<ItemStock> item;
  // The key, the quantity and the currency of the request. A correction can be negative.
  std::string key;
  std::int64_t quantity = 0;
  std::string currency;
  // The body of a request that is still pending under `key`, and so must be sent as it was.
  std::string pending_body;
  // Why the row was refused.
  std::string problem;
  Question question = Question::kNone;
  // Whether the service has refused the row, and would repeat that response under the same key.
  bool is_key_spent = false;
  SkipReason skip_reason = SkipReason::kAddsNothing;
  // The ID and the time of the operation by which an earlier run has imported the row.
  std::string booked_operation;
  WallTime booked_at = kEndOfTime;
  // Whether a count with another time, or with none, has used the row's own key.
  bool needs_timed_key = false;
  // These refer to constant sentences.
  std::vector<std::string_view> warnings;
};

// The rows of one item, and what the service knows about them.
struct ItemHistory {
  // The positions of the rows in the file, in ascending order.
  std::vector<std::size_t> rows = {};
  std::optional<ItemStock> stock = {};
  // What the named batch has booked, other than under the keys of this file. Of counts, only the
  // last one is here.
  std::vector<Booking> bookings = {};
  // The number of the item's batch keys that are in use.
  std::size_t batch_keys = 0;
  // What has happened since the time `as_of` of a count, or since the delivery that is corrected.
  WallTime since = kEndOfTime;
  LaterEntries later = {};
  // The caller who has booked the item in a batch of the same name, if that is somebody else.
  std::string other_caller = {};
};

using ItemHistories = std::map<std::string, ItemHistory>;

// Which keys the rows get that have not been sent yet. An import keeps the kind that it began with.
enum class KeyKind { kOfFile, kOfRelease, kOfBatch };

// Returns whether the booking can be the one that the options ask for. With `as_of`, a count that
// has another time is another count, and `now` is always another time.
bool MatchesTime(const StockFileOptions& options, const Booking& booking);

// Gives the row the state that follows from an operation that was sent for it.
void AdoptBooking(const Booking& booking, RowProgress& progress);

// Skips the row if its item was counted or removed after the file's numbers were true, and returns
// whether it did.
bool SkipIfOvertaken(const ItemHistory& item, RowProgress& progress);

// Sets the quantity to which the row counts its item.
void SetCountedUnits(const StockFile& file, const ItemHistory& item, RowProgress& progress);

// Decides the rows that are still unchecked. `progress` has an element for each row of the file.
// `resumed` says that an earlier run has sent a row under the keys of this file.
void PlanImport(const StockFile& file, const ItemHistories& items, KeyKind keys, bool resumed,
                std::vector<RowProgress>& progress);

}  // namespace holdfast::orders
