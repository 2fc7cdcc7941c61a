// Finds the delivery files of which a file may be a corrected copy.
//
// Release 0.2.0 made all keys from a digest of the batch's name and the whole file, as this release
// does without a name. Such a file is found through the recent receipts of a few items. Its batch
// is known if the rows that it booked, with this batch's name, give its digest again.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "orders/admin/stock_client.h"
#include "orders/admin/stock_plan.h"

namespace holdfast::orders {

class EarlierFileSearch {
 public:
  // `items` has the items of the delivery `file` by name, each with what its batch keys show. All
  // arguments must outlive the search.
  EarlierFileSearch(const StockFile& file, std::map<std::string, ItemHistory>& items,
                    StockClient& client);

  // Adds what earlier files of the same batch have booked to the items, and notes other callers.
  Task<Status> Run();
  // This describes an earlier file that has most of the same rows and is not known to be of the
  // same batch. It is empty if there is none.
  const std::string& warning() const { return warning_; }

 private:
  std::vector<std::string> ChooseProbes() const;
  Task<Status> ProbeItem(const std::string& sku);
  Task<Status> ReadBooking(const std::string& id, std::size_t number, std::vector<Booking>& found);
  Task<Status> ExamineFile(std::string id, WallTime at);
  ItemHistory* FindItem(const std::string& sku);
  bool IsOfThisBatch(const std::string& id, const std::vector<Booking>& bookings) const;
  std::size_t CountSharedRows(const std::vector<Booking>& bookings) const;

  const StockFile& file_;
  std::map<std::string, ItemHistory>& items_;
  StockClient& client_;
  // The most files that are examined. Without a batch's name, a file can only cause a warning.
  const std::size_t files_max_;
  // The currencies that an earlier row may have named, with the empty text for none.
  std::set<std::string> currencies_{""};
  // The digest of each file that was found, and the time of one of its receipts.
  std::map<std::string, WallTime> files_;
  std::string warning_;
};

}  // namespace holdfast::orders
