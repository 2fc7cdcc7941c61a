// Asks the service for leased and for central pools.
#include "programs/holdfast/pool_lookup.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::cli {
namespace {

// Appends all pages that `fetch` returns for a page token to `pools`.
template <typename Pool, typename Fetch>
Status CollectPages(std::vector<Pool>& pools, const Fetch& fetch) {
  std::string token;
  do {
    auto page = fetch(token);
    if (!page.ok()) {
      return page.error();
    }
    std::move(page->pools.begin(), page->pools.end(), std::back_inserter(pools));
    token = page->next_page_token;
  } while (!token.empty());
  return {};
}

// The global cluster gets a namespace with its first pool.
bool LacksNamespace(const Error& error) {
  return error.code == ErrorCode::kNotFound && error.field == "namespace";
}

Result<std::unique_ptr<client::Client>> ConnectToGlobalCluster(Connection connection) {
  connection.endpoints = connection.global_endpoints;
  return Connect(connection);
}

}  // namespace

Result<std::unique_ptr<client::Client>> ConnectForPool(const Connection& connection,
                                                       const std::string& name,
                                                       bool creates_leased) {
  HF_ASSIGN_OR_RETURN(auto region, Connect(connection));
  if (connection.global_endpoints.empty()) {
    return region;
  }
  HF_ASSIGN_OR_RETURN(const FoundPool local, FindPool(*region, name));
  if (local.central.exists) {
    return region;
  }
  HF_ASSIGN_OR_RETURN(auto global, ConnectToGlobalCluster(connection));
  const Result<client::Pool> pool = global->DescribePool(name);
  if (!pool.ok() && !LacksNamespace(pool.error())) {
    return pool.error().WithContext("the global cluster");
  }
  if (!pool.ok() && creates_leased) {
    HF_RETURN_IF_ERROR(global->CreateNamespace(connection.name_space, {}));
  }
  return creates_leased || (pool.ok() && pool->exists) ? std::move(global) : std::move(region);
}

int WithPoolClient(const Invocation& invocation, const std::string& name,
                   const std::function<int(client::Client&)>& ask, bool creates_leased) {
  const auto client = ConnectForPool(invocation.connection, name, creates_leased);
  return client.ok() ? ask(**client) : Fail(invocation, client.error());
}

Result<FoundPool> FindPool(client::Client& client, const std::string& name,
                           const std::string& key) {
  auto leased = client.DescribePool(name);
  if (!leased.ok()) {
    return leased.error();
  }
  FoundPool found{.leased = std::move(*leased)};
  if (!found.leased.exists) {
    HF_ASSIGN_OR_RETURN(found.central, client.DescribeCentralPool(name, key));
  }
  if (!key.empty() && (found.leased.exists || found.central.exists) &&
      !found.central.spec.per_key) {
    return InvalidArgument("key", "none", "the pool " + name + " is not per key");
  }
  return found;
}

Result<AllPools> ListAllPools(client::Client& client, const Connection& connection,
                              const std::string& prefix) {
  AllPools all;
  const Status leased = CollectPages(
      all.leased, [&](const std::string& token) { return client.ListPools(prefix, token); });
  if (!leased.ok()) {
    return leased.error();
  }
  const Status central = CollectPages(all.central, [&](const std::string& token) {
    return client.ListCentralPools(prefix, token);
  });
  if (!central.ok()) {
    return central.error();
  }
  if (!connection.global_endpoints.empty()) {
    HF_ASSIGN_OR_RETURN(const auto global, ConnectToGlobalCluster(connection));
    const Status listed = CollectPages(
        all.leased, [&](const std::string& token) { return global->ListPools(prefix, token); });
    if (!listed.ok() && !LacksNamespace(listed.error())) {
      return listed.error().WithContext("the global cluster");
    }
    std::ranges::stable_sort(all.leased, {}, &client::Pool::name);
  }
  return all;
}

Status VisitKeyUsage(client::Client& client, client::ListKeyUsageRequest request,
                     const std::function<bool(const std::vector<client::KeyUsage>&)>& visit) {
  request.page_size = 1000;
  while (true) {
    const auto page = client.ListKeyUsage(request);
    if (!page.ok()) {
      return page.error();
    }
    if (!visit(page->keys) || page->next_page_token.empty()) {
      return {};
    }
    request.page_token = page->next_page_token;
  }
}

int RefusePool(const Invocation& invocation, const char* outcome, const std::string& pool) {
  Print(invocation.format, {{"outcome", outcome}, {"pool", pool}});
  return kUsage;
}

void BucketArguments::AddTo(Verb& verb) {
  verb.Text("POOL", pool, "Name of the pool")
      .Required()
      .Text("KEY", typed_key,
            "Key of a per-key pool, such as a user ID; without --cert, --key KEY means the same")
      .AnyBytes()
      .Flag("--hash-key", hash_key, kHashKeyHelp);
}

Invocation BucketArguments::AdoptKeyOption(Invocation invocation) {
  const bool has_option =
      !invocation.connection.key.empty() ||
      std::any_of(invocation.words.begin(), invocation.words.end(),
                  [](const std::string& word) { return word == "--key" || word == "--key="; });
  if (typed_key.value_or("").empty() && invocation.connection.cert.empty() && has_option) {
    typed_key = std::exchange(invocation.connection.key, {});
  }
  key = hash_key ? client::HashLimitKey(typed_key.value_or("")) : typed_key.value_or("");
  return invocation;
}

}  // namespace holdfast::cli
