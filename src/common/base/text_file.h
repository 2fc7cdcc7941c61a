// Reads small text files as people save them: tokens, passwords, certificates and settings.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast {

// Fails with kIo, which names the path and the reason, or with kInvalidArgument if the file is
// larger than the limit.
Result<std::string> ReadTextFile(const std::string& path, std::size_t bytes_max = SIZE_MAX);

// Splits at \n, \r or both. A byte order mark, blanks around a line and empty lines are dropped.
std::vector<std::string> LinesOf(std::string_view text);
// Like LinesOf(), but drops comments. One begins with a # at the start of a line or after a blank.
std::vector<std::string> TokensOf(std::string_view text);

}  // namespace holdfast
