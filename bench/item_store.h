// Stores that speak DynamoDB's protocol: started on loopback, given a table and filled, and the
// requests that a load sends them. All have the headers that clients send, with a signature that
// nobody checks.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/process/local_server.h"
#include "exchange_load.h"
#include "holdfast/result.h"
#include "tools/load/load_loop.h"

namespace holdfast::bench {

// `folder`: of the data, and of the log beside it.
Result<LocalServer> StartHoldfast(const std::string& program, int port, const std::string& folder);
// `installation`: where npm installed it.
Result<LocalServer> StartDynalite(const std::string& installation, int port,
                                  const std::string& folder);
bool HasDynalite(const std::string& installation);

// Sends a request and waits for the answer. kUnavailable with the text of an error.
Result<std::string> Ask(const FileDescriptor& store, std::string_view operation,
                        std::string_view body);

// A table of items with 150 bytes, which has none yet. Returns when it can be used.
Status CreateTable(int port);
// Puts the items of these partitions.
Status Fill(int port, std::uint64_t first_partition, std::uint64_t end_partition);

// Exchanges of one request. A query is for all items of a partition.
Exchange PutItem();
Exchange GetItem();
Exchange Query();
Exchange TransactPuts(int count);

Result<LoadResult> RunItemLoad(int port, int clients, Exchange exchange, Keys& keys,
                               const LoadTimes& times, pid_t server);

}  // namespace holdfast::bench
