// Lists of servers as people write them: HOST:PORT,... with blanks, a line's end, http:// in front.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast {

struct Endpoints {
  std::vector<std::string> addresses;  // HOST:PORT each; none if the text names none
  bool https = false;                  // one of them was written so
};

// `field` names the setting in an error. Targets of gRPC's own, such as unix:PATH, are kept.
Result<Endpoints> ParseEndpoints(std::string_view text, int default_port, const std::string& field);

}  // namespace holdfast
