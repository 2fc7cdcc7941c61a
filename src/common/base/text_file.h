// Small files as people save them: tokens, passwords, certificates, settings.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast {

// kIo names the path and the reason, also for a folder. kInvalidArgument: it is longer than that.
Result<std::string> ReadTextFile(const std::string& path, std::size_t bytes_max = SIZE_MAX);

// A line ends with \n, \r or both. A byte order mark, blanks around a line and empty lines do not
// count.
std::vector<std::string> LinesOf(std::string_view text);
// The same without lines that begin with "# ".
std::vector<std::string> TokensOf(std::string_view text);

}  // namespace holdfast
