// Parses lists of servers as people write them: HOST:PORT,... with blanks, a trailing newline or
// http:// in front.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast {

struct Endpoints {
  std::vector<std::string> addresses;  // Each is HOST:PORT. The list may be empty.
  bool https = false;                  // Whether one of them began with https://.
};

// `field` names the setting in an error. Other gRPC targets, such as unix:PATH, are kept as they
// are.
Result<Endpoints> ParseEndpoints(std::string_view text, int default_port, const std::string& field);

}  // namespace holdfast
