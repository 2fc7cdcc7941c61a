// Histories of clients as JSON lines: a header, then one line for each operation
// (docs/reference/verify.md).
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "tools/check/client_history.h"

namespace holdfast::verify {

inline constexpr std::size_t kOperationsMax = 5'000'000;  // of a file that is read
inline constexpr std::size_t kLineBytesMax = 16'384;

struct History {
  Duration request_memory = Seconds(600);  // of the namespace
  bool limit_reached = false;              // recording ended early
  std::vector<check::ClientOp> operations;
  // Only the rules for shared locks use it. It stays 0 in other runs.
  Duration lock_delay{};
};

// kIo names the file.
Status WriteHistory(const std::string& path, const History& history);
// kNotFound or kIo: the file; kInvalidArgument: line, field and what it may be.
Result<History> ReadHistory(const std::string& path);

// One line, without its end.
std::string ToLine(const check::ClientOp& op);
Result<check::ClientOp> ParseLine(const std::string& line);

}  // namespace holdfast::verify
