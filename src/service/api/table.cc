#include "service/api/table.h"

#include <algorithm>
#include <array>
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
             RunTable(),
             AdminTable(),
             QuotaTable(),
             CentralQuotaTable(),
             RegionTable(),
             GossipTable(),
             RecoveryTable(),
             InspectionTable(),
             IdentityTable(),
         }) {
      rows.insert(rows.end(), std::make_move_iterator(part.begin()),
                  std::make_move_iterator(part.end()));
    }
    return rows;
  }();
  return table;
}

bool IsAboutNode(std::string_view verb) {
  static constexpr std::array<std::string_view, 20> kVerbs{
      "StepDown",    "RemoveNode",  "ListHotResources", "Listen",         "WhoAmI",
      "SearchLocks", "ListWaits",   "ListSessions",     "GetActivity",    "ListLeaderChanges",
      "Backup",      "AddIdentity", "SetIdentity",      "RemoveIdentity", "ImportIdentity",
      "AddToken",    "RevokeToken", "ListIdentities",   "RevokeTokens",   "ListRevokedTokens"};
  return std::find(kVerbs.begin(), kVerbs.end(), verb) != kVerbs.end();
}

}  // namespace holdfast::api
