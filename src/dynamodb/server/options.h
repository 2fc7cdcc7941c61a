// The command line of `holdfast-dynamodb`.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "dynamodb/server/faults.h"
#include "dynamodb/server/signature.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb_server {

struct ProgramOptions {
  std::string help;  // to be printed instead of anything else, also for --version

  std::string data_directory;  // empty: in memory
  std::string listen;
  std::size_t cache_bytes = std::size_t{256} << 20U;
  bool check = false;  // the data directory, instead of serving
  bool log_requests = false;
  bool may_reset = false;
  bool ignore_streams = false;
  std::vector<AccessKey> keys;
  FaultInjector faults;
};

// `words`: behind the name of the program. kInvalidArgument names the option that is wrong.
Result<ProgramOptions> ReadOptions(const std::vector<std::string>& words);

}  // namespace holdfast::dynamodb_server
