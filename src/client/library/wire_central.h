// Encodes the requests of central_quota.proto and agent.proto, and decodes their responses. Keys
// are normalized here, so callers pass them as they are.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/library/machine.h"
#include "holdfast/central_pools.h"
#include "holdfast/result.h"

namespace holdfast::client {

RawRequest EncodeSetCentralPool(const std::string& namespace_name, const std::string& pool,
                                const LimitSpec& spec, std::optional<bool> store_keys);
RawRequest EncodeDropCentralPool(const std::string& namespace_name, const std::string& pool);
RawRequest EncodeDescribeCentralPool(const std::string& namespace_name, const std::string& pool,
                                     std::string_view key);
RawRequest EncodeListCentralPools(const std::string& namespace_name, const std::string& prefix,
                                  const std::string& page_token);
RawRequest EncodeSetKeyPlans(const std::string& namespace_name, const std::string& pool,
                             const std::vector<KeyPlanChange>& changes);
RawRequest EncodeListKeyUsage(const ListKeyUsageRequest& request);
RawRequest EncodeTake(const std::string& namespace_name, const std::vector<Price>& prices,
                      Duration wait = {});
RawRequest EncodeAllow(const std::vector<Price>& prices, Duration wait = {});

Result<SetCentralPoolResult> DecodeSetCentralPool(std::string_view body);
Result<bool> DecodeDropCentralPool(std::string_view body);
Result<CentralPool> DecodeDescribeCentralPool(std::string_view body);
Result<CentralPoolPage> DecodeListCentralPools(std::string_view body);
Result<SetKeyPlansResult> DecodeSetKeyPlans(std::string_view body);
Result<KeyUsagePage> DecodeListKeyUsage(std::string_view body);
// `prices` are those of the request. A verdict that a retry cannot change becomes an error that
// names the field. `waited` is the time until the reserved turn, which the caller must still sleep.
Result<TakeResult> DecodeTake(std::string_view body, const std::vector<Price>& prices);
Result<TakeResult> DecodeAllow(std::string_view body, const std::vector<Price>& prices);

}  // namespace holdfast::client
