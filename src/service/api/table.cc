#include "service/api/table.h"

#include <iterator>
#include <utility>

namespace holdfast::api {

const std::vector<Row>& Table() {
  static const std::vector<Row> table = [] {
    std::vector<Row> rows;
    for (std::vector<Row>& part : std::vector<std::vector<Row>>{
             LockTable(),
             SessionTable(),
             ElectionTable(),
             AdminTable(),
             QuotaTable(),
             CentralQuotaTable(),
             RegionTable(),
             GossipTable(),
             RecoveryTable(),
         }) {
      rows.insert(rows.end(), std::make_move_iterator(part.begin()),
                  std::make_move_iterator(part.end()));
    }
    return rows;
  }();
  return table;
}

}  // namespace holdfast::api
