// Asks the service which prefixes the agent may use, and pages through the pools of each.
#include "agent/limiter/pool_listing.h"

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "client/library/wire_inspection.h"
#include "common/base/errors.h"
#include "holdfast/v1/central_quota.pb.h"
#include "service/api/central_quota.h"
#include "service/core/limits.h"

namespace holdfast::agent {
namespace {

// This page token sorts after the names of all pools on demand, and before any later name.
constexpr const char* kAfterPoolsOnDemand = "auto/~";

class PoolLister : public std::enable_shared_from_this<PoolLister> {
 public:
  PoolLister(ServiceCaller call, std::string name_space,
             std::function<void(const Result<PoolListing>&)> done)
      : call_(std::move(call)), name_space_(std::move(name_space)), done_(std::move(done)) {}

  void Start() {
    call_(client::EncodeWhoAmI(), client::Repeat::kRead,
          [self = shared_from_this()](const Result<std::string>& body) { self->OnIdentity(body); });
  }

 private:
  void OnIdentity(const Result<std::string>& body);
  void RequestPage(const std::string& token);
  void OnPage(const Result<std::string>& body);

  const ServiceCaller call_;
  const std::string name_space_;
  const std::function<void(const Result<PoolListing>&)> done_;
  std::vector<std::string> prefixes_;  // The last one is being listed.
  std::size_t calls_ = 0;
  PoolListing listing_;
};

// The service refuses a list whose prefix is not within the caller's rights.
void PoolLister::OnIdentity(const Result<std::string>& body) {
  const auto identity = body.ok() ? client::DecodeCaller(*body) : body.error();
  if (!identity.ok()) {
    return done_(identity.error().code == ErrorCode::kPermissionDenied
                     ? Result<PoolListing>(PoolListing{})
                     : identity.error());
  }
  if (identity->role != "reader") {
    for (const auto& right : identity->allow) {
      if (right.may_lock) {
        prefixes_.push_back(right.prefix);
      }
    }
    if (identity->allow.empty()) {
      prefixes_.emplace_back();
    }
  }
  RequestPage({});
}

void PoolLister::RequestPage(const std::string& token) {
  if (prefixes_.empty() || listing_.pools.size() >= kListedPoolsMax ||
      ++calls_ > kListingCallsMax) {
    return done_(std::move(listing_));
  }
  v1::ListCentralPoolsRequest request;
  request.set_namespace_(name_space_);
  request.set_prefix(prefixes_.back());
  request.set_page_size(static_cast<std::uint32_t>(core::kListPageMax));
  request.set_page_token(token);
  call_({"/holdfast.v1.CentralQuota/ListCentralPools", request.SerializeAsString()},
        client::Repeat::kRead,
        [self = shared_from_this()](const Result<std::string>& body) { self->OnPage(body); });
}

void PoolLister::OnPage(const Result<std::string>& body) {
  if (!body.ok() && body.error().code != ErrorCode::kPermissionDenied) {
    return done_(body.error());
  }
  v1::ListCentralPoolsResponse page;
  if (body.ok() && !page.ParseFromString(*body)) {
    return done_(InternalError("the list of central pools cannot be read"));
  }
  for (const v1::CentralPool& pool : page.pools()) {
    if (const Result<core::LimitSpec> spec = api::ReadLimitSpec(pool.spec());
        spec.ok() && !pool.on_demand()) {
      listing_.pools.emplace(pool.pool(), *spec);
    }
  }
  const std::string& token = page.next_page_token();
  if (!token.empty()) {
    // There can be 100,000 pools on demand, whose requests bring their own definitions.
    return RequestPage(token.starts_with(core::kOnDemandPrefix) ? kAfterPoolsOnDemand : token);
  }
  if (body.ok()) {
    listing_.complete_prefixes.push_back(prefixes_.back());
  }
  prefixes_.pop_back();
  RequestPage({});
}

}  // namespace

void ListUsablePools(const ServiceCaller& call, const std::string& name_space,
                     std::function<void(const Result<PoolListing>&)> done) {
  std::make_shared<PoolLister>(call, name_space, std::move(done))->Start();
}

}  // namespace holdfast::agent
