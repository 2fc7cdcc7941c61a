// HTTP requests as Holdfast's client libraries write them, for the load generators.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::bench {

// Appends a POST with a JSON body. An empty token leaves out the Authorization field.
void AppendPost(std::string& out, std::string_view path, std::string_view host,
                std::string_view token, std::string_view body);

// Returns the text between `prefix` and the next quote, or "" if `json` does not have the prefix.
// The prefix ends with the opening quote of a string, as in `"lease_id":"`.
std::string_view StringAfter(std::string_view json, std::string_view prefix);

}  // namespace holdfast::bench
