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
  bool http = false;  // Whether one began with http://, which lets secrets travel without TLS.
};

// `field` names the setting in an error. Other gRPC targets, such as unix:PATH, are kept as they
// are.
Result<Endpoints> ParseEndpoints(std::string_view text, int default_port, const std::string& field);

// Fails unless all addresses are loopback addresses or Unix sockets. Call it before a `secret`,
// such as "token", is sent without TLS, unless the user has asked for that.
Status CheckCleartextSecret(const std::vector<std::string>& addresses, const std::string& field,
                            const std::string& secret = "token");

}  // namespace holdfast
