// The options with which a lock is requested in shared mode, and their validation. The server, the
// C++ library and the command line all reject the same values with the same words.
#pragma once

#include <cstdint>
#include <optional>

#include "holdfast/result.h"

namespace holdfast {

inline constexpr std::uint32_t kShareLimitMax = 1'000'000;

// Checks the options as a caller gave them. It fails with kInvalidArgument for the field `limit` or
// `permits`.
Status CheckShareOptions(std::optional<std::uint64_t> limit, std::optional<std::uint64_t> permits);

}  // namespace holdfast
