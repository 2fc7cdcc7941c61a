// Translates the requests of the client library's state machines into HTTP, and the responses back.
// It handles only the fields that a fleet uses, and names that need no escaping.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "client/library/machine.h"

namespace holdfast::bench {

struct FleetResponse {
  std::variant<client::Failure, client::Reply> outcome;
  std::string leader;   // The endpoint of the leader, if another node responded.
  bool closes = false;  // Whether the server closes the connection after this response.
};

std::string EncodeFleetRequest(const client::Request& request, std::string_view host,
                               std::string_view token);

// Returns nothing while the response in `in` is incomplete.
std::optional<FleetResponse> DecodeFleetResponse(const client::Request& request,
                                                 std::string_view in);

}  // namespace holdfast::bench
