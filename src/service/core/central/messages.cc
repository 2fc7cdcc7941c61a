// Validates the commands and queries of central pools before they are journaled or answered.
#include "service/core/central/messages.h"

#include <algorithm>
#include <array>
#include <utility>

#include "service/core/checks.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

Status CheckCentralPoolName(const std::string& pool) {
  if (const Status valid = ValidateResource(pool); !valid.ok()) {
    return InvalidArgument("pool", valid.error().limit,
                           "the pool name " + Quoted(pool) + " is not valid");
  }
  return {};
}

}  // namespace

const char* CentralPoolSetName(CentralPoolSet::Result result) {
  constexpr std::array kNames{"SET", "POOL_LIMIT", "POOL_IS_LEASED", "IMMUTABLE", "NOT_LOCAL"};
  return kNames.at(static_cast<std::size_t>(result));
}

bool TokensTaken::Succeeded() const {
  return std::all_of(results.begin(), results.end(),
                     [](const TakeResult& result) { return result.admitted; });
}

Status Check(const SetCentralPool& command) {
  return First({CheckCentralPoolName(command.pool), Check(command.spec)});
}

Status Check(const DropCentralPool& command) {
  return CheckCentralPoolName(command.pool);
}

Status Check(const TakeLine& line) {
  if (Status valid =
          First({CheckCentralPoolName(line.pool), CheckLength(line.key, kLimitKeyBytesMax, "key"),
                 CheckRange(line.cost, 0, kMilliTokensMax, "cost")});
      !valid.ok() || !line.definition.has_value()) {
    return valid;
  }
  if (!line.pool.starts_with(kOnDemandPrefix)) {
    return InvalidArgument("definition", "only for a pool whose name begins with auto/",
                           "the pool " + line.pool + " cannot be created on demand");
  }
  return Check(*line.definition);
}

Status Check(const TakeTokens& command) {
  if (Status valid = CheckRange(command.lines.size(), 1, kTakeLinesMax, "prices"); !valid.ok()) {
    return valid;
  }
  std::uint32_t group = 0;
  std::size_t in_group = 0;
  for (const TakeLine& line : command.lines) {
    if (line.group < group) {
      return InvalidArgument("group", "numbers that never fall", "the groups are out of order");
    }
    in_group = std::exchange(group, line.group) == line.group ? in_group + 1 : 1;
    if (in_group > kTakeGroupLinesMax) {
      return InvalidArgument("prices",
                             "at most " + std::to_string(kTakeGroupLinesMax) + " in one group",
                             "a group has too many prices");
    }
    if (Status valid = Check(line); !valid.ok()) {
      return valid;
    }
  }
  return {};
}

Status Check(const DescribeCentralPool& query) {
  return First(
      {CheckCentralPoolName(query.pool), CheckLength(query.key, kLimitKeyBytesMax, "key")});
}

Status Check(const ListCentralPools& query) {
  return First({CheckText(query.prefix, kResourceBytesMax, "prefix"),
                CheckRange(query.page_size, 0, kListPageMax, "page_size"),
                CheckText(query.after, kResourceBytesMax, "page_token")});
}

}  // namespace holdfast::core
