// The methods of Client that manage central pools and the plans of their keys.
#include "holdfast/central_pools.h"

#include "client/library/client_impl.h"
#include "client/library/wire_central.h"

namespace holdfast::client {

Result<SetCentralPoolResult> Client::SetCentralPool(const std::string& pool, const LimitSpec& spec,
                                                    const std::string& namespace_name,
                                                    std::optional<bool> store_keys) {
  return impl_->Ask(
      Repeat::kIdempotent,
      EncodeSetCentralPool(impl_->NamespaceOr(namespace_name), pool, spec, store_keys),
      DecodeSetCentralPool);
}

Result<bool> Client::DropCentralPool(const std::string& pool, const std::string& namespace_name) {
  // A second attempt could delete a pool that someone has just created again.
  return impl_->Ask(Repeat::kOnce, EncodeDropCentralPool(impl_->NamespaceOr(namespace_name), pool),
                    DecodeDropCentralPool);
}

Result<CentralPool> Client::DescribeCentralPool(const std::string& pool, const std::string& key,
                                                const std::string& namespace_name) {
  return impl_->Ask(Repeat::kRead,
                    EncodeDescribeCentralPool(impl_->NamespaceOr(namespace_name), pool, key),
                    DecodeDescribeCentralPool);
}

Result<CentralPoolPage> Client::ListCentralPools(const std::string& prefix,
                                                 const std::string& page_token,
                                                 const std::string& namespace_name) {
  return impl_->Ask(Repeat::kRead,
                    EncodeListCentralPools(impl_->NamespaceOr(namespace_name), prefix, page_token),
                    DecodeListCentralPools);
}

Result<SetKeyPlansResult> Client::SetKeyPlans(const std::string& pool,
                                              const std::vector<KeyPlanChange>& changes,
                                              const std::string& namespace_name) {
  return impl_->Ask(Repeat::kIdempotent,
                    EncodeSetKeyPlans(impl_->NamespaceOr(namespace_name), pool, changes),
                    DecodeSetKeyPlans);
}

Result<KeyUsagePage> Client::ListKeyUsage(const ListKeyUsageRequest& request) {
  ListKeyUsageRequest copy = request;
  copy.namespace_name = impl_->NamespaceOr(request.namespace_name);
  return impl_->Ask(Repeat::kRead, EncodeListKeyUsage(copy), DecodeListKeyUsage);
}

}  // namespace holdfast::client
