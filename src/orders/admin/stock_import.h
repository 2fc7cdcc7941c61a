// Imports the rows of a stock file through the API, without I/O of its own.
//
// Unless the batch has a name, correcting a row changes the keys of all rows, so a corrected file
// would repeat the rows that were imported before. The import therefore compares every row with the
// service first, and starts only if it expects all of them to succeed.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "orders/admin/admin_request.h"
#include "orders/admin/stock_client.h"
#include "orders/admin/stock_file.h"
#include "orders/admin/stock_plan.h"

namespace holdfast::orders {

class StockImport {
 public:
  // `file` has no problems, and outlives the import. At most `concurrency` requests are in flight.
  StockImport(const StockFile& file, RetryingSender& sender, std::size_t concurrency);

  // Finds out what each row would do, and changes nothing.
  Task<Status> Check();
  // Returns whether Apply() may follow a successful Check(). Refused rows prevent it, unless an
  // earlier run has begun this file: the rest could then be sent in no other way.
  bool MayApply() const;
  // Sends the rows that are ready. An error means that some of them are left for another run.
  Task<Status> Apply();
  // Ends the current step with the error `why`, once the requests in flight have returned.
  void Stop(Error why) { client_.Stop(std::move(why)); }

  // These are in the order of the file's rows.
  const std::vector<RowProgress>& rows() const { return rows_; }
  std::size_t Count(RowProgress::State state) const;
  // This is how far Check() has come. It reads each row and then its item, and decides no row
  // before it has read all of them.
  std::size_t rows_read() const { return reads_ / 2; }
  // Returns the most serious question that a refused row raises.
  Question GetQuestion() const;
  // Returns what the user should know about the file and about the rows that Check() found ready.
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  Task<Status> ReadRow(std::size_t row);
  Task<Status> ReadItem(const std::string& sku, ItemHistory& item);
  Task<Status> ForEachItem(Task<Status> (StockImport::*step)(const std::string&, ItemHistory&));
  Task<Status> ReadStock(const std::string& sku, ItemHistory& item);
  Task<Status> ReadSinceDelivery(const std::string& sku, ItemHistory& item);
  Task<Status> WarnOfRepeatedCount(const std::string& sku, ItemHistory& item);
  Task<Status> WarnOfItemsOnSale();
  void WarnOfRows();
  void CollectRowWarnings();
  Task<Status> SendItem(const std::string& sku, ItemHistory& item);
  Task<Status> SendRow(const StockRow& row, ItemHistory& item, RowProgress& progress);

  const StockFile& file_;
  StockClient client_;
  std::vector<RowProgress> rows_;
  ItemHistories items_;
  KeyKind keys_;
  std::size_t reads_ = 0;
  // Whether an earlier run has sent a row under the keys of this file, and it has not failed.
  bool resumed_ = false;
  // The time of the first booking of the delivery that is corrected.
  WallTime delivered_at_ = kEndOfTime;
  std::vector<std::string> warnings_;
};

}  // namespace holdfast::orders
