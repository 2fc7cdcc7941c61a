// Decides what an import sends for the rows of one item, given what earlier runs have booked. There
// is no I/O here.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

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
  // The JSON body of the request, where it is known and needed.
  std::string body = {};
  // Why the operation failed, if it did.
  std::string failure = {};
  // The digests of the files of release 0.2.0 that were known to belong to the same batch.
  std::vector<std::string> continued_files = {};
};

// What the user must decide before refused rows can be imported.
enum class Question { kNone, kCurrency, kSales, kCorrection, kOtherCaller };

struct RowProgress {
  enum State {
    kUnchecked,
    // The row is to be sent, or it was sent and its outcome is not known.
    kReady,
    kImported,
    // An earlier run has imported the row.
    kImportedBefore,
    // The row adds zero units.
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
  // The units that were sold or written off after the time `as_of` of the options.
  std::int64_t units_gone = 0;
  // The caller who has booked the item in a batch of the same name, if that is somebody else.
  std::string other_caller = {};
};

// Which keys the rows get that have not been sent yet. An import keeps the kind that it began with.
enum class KeyKind { kOfFile, kOfRelease, kOfBatch };

// Gives the row the state that follows from an operation that was sent for it.
void AdoptBooking(const Booking& booking, RowProgress& progress);

// Decides the item's rows that are still unchecked. `progress` has an element for each row of the
// file.
void PlanItem(const StockFile& file, const ItemHistory& item, KeyKind keys,
              std::vector<RowProgress>& progress);

}  // namespace holdfast::orders
