// Finds the delivery files of which a file may be a corrected copy.
//
// Release 0.2.0 made all keys from a digest of the batch's name and the whole file, as this release
// does without a name. Such a file is found through the recent receipts of a few items. Its batch
// is known if the rows that it booked, with this batch's name, give its digest again. Later
// rows of the batch note that digest, because further edits may make it impossible to compute.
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
  std::string GetWarning() const;
  // Returns the metadata with which further rows name the earlier files of their batch.
  Metadata GetMetadata() const;

 private:
  std::vector<std::string> ChooseProbes() const;
  Task<Status> ProbeItem(const std::string& sku);
  Task<Status> ReadBooking(const std::string& id, std::size_t number, std::vector<Booking>& found);
  Task<Status> ExamineFile(std::string id, WallTime at);
  ItemHistory* FindItem(const std::string& sku);
  bool IsOfThisBatch(const std::string& id, const std::vector<Booking>& bookings) const;
  std::vector<const ItemHistory*> FindSharedItems(const std::vector<Booking>& bookings);

  const StockFile& file_;
  std::map<std::string, ItemHistory>& items_;
  StockClient& client_;
  // The most files that are examined. Without a batch's name, a file can only cause a warning.
  const std::size_t files_max_;
  // The currencies that an earlier row may have named, with the empty text for none.
  std::set<std::string> currencies_{""};
  // The digest of each file that was found, and the time of one of its receipts.
  std::map<std::string, WallTime> files_;
  // The receipts by which the files were found. Those of a long file may lie beyond what is read.
  std::map<std::string, std::vector<Booking>> probed_;
  // The digests of the files that belong to this batch.
  std::set<std::string> continued_;
  // For each other file that resembles this one, the item of each row that both have.
  std::map<WallTime, std::vector<const ItemHistory*>> similar_;
};

}  // namespace holdfast::orders
