// Benchmark support for DynamoDB-compatible servers: it starts them on loopback, creates and fills
// a table, and builds requests. The requests have the usual SDK headers, with a dummy signature.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <CLI/CLI.hpp>

#include "common/process/local_server.h"
#include "exchange_load.h"
#include "holdfast/result.h"
#include "tools/load/load_loop.h"

namespace holdfast::bench {

// Adds the flags --holdfast and --work-dir. `program` is the path of the running benchmark, next to
// which holdfast-dynamodb is expected by default.
void AddStoreOptions(CLI::App& app, const char* program, std::string& holdfast,
                     std::string& work_dir);

// `folder` is the data directory. The log file is written next to it.
Result<LocalServer> StartHoldfast(const std::string& program, int port, const std::string& folder);
// `installation` is the folder into which npm installed dynalite.
Result<LocalServer> StartDynalite(const std::string& installation, int port,
                                  const std::string& folder);
bool HasDynalite(const std::string& installation);

// Sends a request to DynamoDB's API or to the Streams API, and returns the response body. An error
// response becomes kUnavailable.
Result<std::string> SendRequest(const FileDescriptor& store, std::string_view operation,
                                std::string_view body);

// Creates the empty benchmark table, whose items have 150 bytes, and waits until it is active.
// If `with_stream` is true, the table has a stream with new and old images.
Status CreateTable(int port, bool with_stream = false);
// Puts all items of the partitions in [first_partition, end_partition).
Status Fill(int port, std::uint64_t first_partition, std::uint64_t end_partition);

// These return exchanges of one request each. The query reads all items of a partition.
Exchange PutItem();
Exchange PutChangedItem();  // It also sets one attribute to the name of a random partition.
Exchange GetItem();
Exchange Query();
Exchange TransactPuts(int count);
Exchange GetRecords(std::string_view iterator, int limit);

Result<LoadResult> RunItemLoad(int port, int clients, Exchange exchange, Keys& keys,
                               const LoadTimes& times, pid_t server);

}  // namespace holdfast::bench
