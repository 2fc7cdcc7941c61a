// The functions of the store and its service that the server uses, so that tests can replace them.
// Each has the meaning of its counterpart in the protocol, items::Store or keyspace::Keyspace.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "common/base/time.h"
#include "common/json/reader/reader.h"
#include "dynamodb/protocol/service.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb_server {

struct Backend {
  std::function<dynamodb::ApiResponse(const dynamodb::ApiRequest& api_request, WallTime now,
                                      bool hold)>
      handle;
  std::function<dynamodb::ApiResponse(std::uint64_t held, WallTime now)> finish_held;
  std::function<bool(const std::string& operation)> is_bulk_read;
  std::function<dynamodb::RequestTargets(const dynamodb::ApiRequest& api_request)> find_targets;
  std::function<items::Outcome<std::string>(items::StreamFault::Kind kind,
                                            const json::JsonObject& request, WallTime now)>
      inject_stream_fault;

  std::function<bool()> has_changes;
  std::function<Status()> commit;
  std::function<bool(WallTime now, int limit)> run_maintenance;
  std::function<void(WallTime now, Duration by)> advance_clock;
  std::function<Status()> clear;

  std::function<Status(const std::string& folder)> copy_to;  // called from any thread
  std::function<std::uint64_t()> disk_bytes;
};

}  // namespace holdfast::dynamodb_server
