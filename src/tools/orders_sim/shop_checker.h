// The facts outside the order service: a shelf with physical units, buyers who have paid, and a
// warehouse that ships. Books can balance and still contradict them (rule O24 in
// docs/internals/protocols/orders.md). Unlike the store, these facts survive a restore.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/orders_sim/invariant_checker.h"

namespace holdfast::orders {

// A buyer is identified by the `customer` of its only order, and a request by the hash of its key.
class ShopChecker {
 public:
  // The item on the shelf. The random callers leave it alone.
  static constexpr const char* kItem = "on the shelf";

  ShopChecker(MemoryStore& home, InvariantChecker& checker) : home_(&home), checker_(checker) {}

  // Reports delivered or returned units, just before `request` is sent to book them.
  void PutOnShelf(const std::string& request, std::int64_t units);
  // Returns what the clerk finds for the count `request`: the units on the shelf, less those that
  // are sold and not yet shipped.
  std::int64_t CountShelf(const std::string& request);
  // Reports that the service has accepted `request`, which gives the buyer's cart so many units.
  void OnCartChange(const std::string& buyer, const std::string& request, std::int64_t units);
  // Reports that a buyer has paid, and that the shop is about to send the confirmation `request`.
  void OnPayment(const std::string& request) { payments_.insert(request); }
  // Passes an event to the warehouse.
  void OnEvent(const Event& event);
  // Must see each change of the home's tables.
  void OnWrite(const std::vector<Key>& keys);
  // Continues with a restored or promoted store, whose stock may be wrong until the next count.
  void MoveTo(MemoryStore& home);

  bool IsSold(const std::string& buyer) { return buyers_[buyer].sold > 0; }
  // Returns the ID of a shipped order that nobody has taken from here before, if there is one.
  std::optional<std::string> TakeShippedOrder();
  std::int64_t parcels() const { return std::ssize(shipped_); }

 private:
  struct Buyer {
    std::int64_t sold = 0;  // The most units that any history of the store has sold to the buyer.
    bool has_parcel = false;
    std::vector<std::pair<std::string, std::int64_t>> cart_changes;  // In the order of sending.
  };
  struct Stocktake {
    std::int64_t sales_before = 0;
    // The service cannot know of a count before it is stored, so it may miss the sales until then.
    // This also has the units by which earlier such misses had oversold the shelf.
    std::int64_t tolerance = 0;
    bool is_stored = false;
    std::map<std::string, std::int64_t> later_unbooked = {};  // What came later and is not booked.
  };

  std::int64_t GetUnsoldUnits() const;
  std::int64_t GetBookedUnits() const;
  void OnOperation(const std::string& request, const Record& record);
  void OnSale(const Order& order);
  void OnCount(const Stocktake& count, const std::string& operation);

  MemoryStore* home_;
  InvariantChecker& checker_;
  bool was_restored_ = false;

  std::int64_t shelf_ = 0;
  std::int64_t sales_ = 0;
  // The units by which the books may exceed the shelf. It is empty from a restore to a count.
  std::optional<std::int64_t> tolerance_ = 0;
  std::map<std::string, Stocktake> counts_;

  std::map<std::string, Buyer> buyers_;
  std::set<std::string> payments_;
  std::set<std::string> timely_payments_;  // These were stored while their units were held.

  // The warehouse's own records: the last epoch and seq of each order, and what it has shipped.
  std::map<std::string, std::pair<std::int64_t, std::int64_t>> applied_;
  std::set<std::string> shipped_;
  std::vector<std::string> returnable_;
};

}  // namespace holdfast::orders
