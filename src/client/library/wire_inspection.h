// Encodes the requests and decodes the responses of the calls in holdfast/inspection.h.
// Thread-safe.
#pragma once

#include <string_view>
#include <vector>

#include "client/library/machine.h"
#include "holdfast/inspection.h"
#include "holdfast/result.h"

namespace holdfast::client {

RawRequest EncodeWhoAmI();
RawRequest EncodeSearchLocks(const LockSearch& search);
RawRequest EncodeListWaits(const Search& search);
RawRequest EncodeListSessions(const SessionSearch& search);
RawRequest EncodeListLeaderChanges();

Result<CallerInfo> DecodeCaller(std::string_view body);
Result<SearchPage<FoundLock>> DecodeFoundLocks(std::string_view body);
Result<SearchPage<FoundWait>> DecodeFoundWaits(std::string_view body);
Result<SearchPage<FoundSession>> DecodeFoundSessions(std::string_view body);
Result<std::vector<LeaderChange>> DecodeLeaderChanges(std::string_view body);
Result<DetailedDescription> DecodeDetailedDescription(std::string_view body);
Result<StatusWithAlarms> DecodeStatusWithAlarms(std::string_view body);

}  // namespace holdfast::client
