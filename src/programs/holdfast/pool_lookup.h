// Finds pools of either mode at the service.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/cmdline/command_line.h"
#include "holdfast/client.h"
#include "holdfast/result.h"

namespace holdfast::cli {

// At most one of the two exists.
struct FoundPool {
  client::Pool leased{};
  client::CentralPool central{};
};

// With a key, the result describes that key's bucket, and a pool that is not per key is an error.
Result<FoundPool> FindPool(client::Client& client, const std::string& name,
                           const std::string& key = {});

// Each list is sorted by name.
struct AllPools {
  std::vector<client::Pool> leased;
  std::vector<client::CentralPool> central;
};

// With a region's profile, the leased pools of the global cluster are listed too.
Result<AllPools> ListAllPools(client::Client& client, const Connection& connection,
                              const std::string& prefix);

// Connects to the cluster that has this pool. With a region's profile, that is the global cluster
// if it has a leased pool of this name, or if the command `creates_leased`. A central pool of the
// region comes first.
Result<std::unique_ptr<client::Client>> ConnectForPool(const Connection& connection,
                                                       const std::string& name,
                                                       bool creates_leased = false);
// Is WithClient for that cluster.
int WithPoolClient(const Invocation& invocation, const std::string& name,
                   const std::function<int(client::Client&)>& ask, bool creates_leased = false);

// Calls `visit` with each page of the keys of a pool, until it returns false.
Status VisitKeyUsage(client::Client& client, client::ListKeyUsageRequest request,
                     const std::function<bool(const std::vector<client::KeyUsage>&)>& visit);

// Prints an outcome such as POOL_NOT_FOUND, and returns its exit code.
int RefusePool(const Invocation& invocation, const char* outcome, const std::string& pool);

// The arguments that name a pool and, optionally, one of its keys.
struct BucketArguments {
  std::string pool;
  std::string key;  // AdoptKeyOption() sets it.
  // Unlike `key`, it tells an empty key from none, as after an unset variable of the shell.
  std::optional<std::string> typed_key;
  bool hash_key = false;

  void AddTo(Verb& verb);
  // Every command has --key for the private key of --cert. Without --cert it can only mean the key
  // of the bucket, so this moves it there and returns the invocation without it. It also applies
  // --hash-key.
  Invocation AdoptKeyOption(Invocation invocation);
};

inline constexpr const char* kHashKeyHelp =
    "Use the hash of a key, as proxies and libraries with hash_key do";

}  // namespace holdfast::cli
