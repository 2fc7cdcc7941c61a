// The parts of the store and its service that the server needs, so that they can be others in
// tests. Each function means what its counterpart in dynamodb::Service, items::Store or
// keyspace::Keyspace says.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "common/base/time.h"
#include "dynamodb/protocol/service.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb_server {

struct Backend {
  std::function<dynamodb::Reply(const dynamodb::Call& call, WallTime now, bool hold)> answer;
  std::function<dynamodb::Reply(std::uint64_t held, WallTime now)> finish;
  std::function<bool(const std::string& operation)> reads_much;
  std::function<dynamodb::About(const dynamodb::Call& call)> about;

  std::function<bool()> has_changes;
  std::function<Status()> commit;
  std::function<bool(WallTime now, int limit)> do_chores;
  std::function<Status()> clear;

  std::function<Status(const std::string& folder)> copy_to;  // from any thread
  std::function<std::uint64_t()> disk_bytes;
};

}  // namespace holdfast::dynamodb_server
