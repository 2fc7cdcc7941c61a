// The small part of HTTP and of PostgreSQL's protocol that a load generator needs. Written by hand,
// they take less processor time than a library, which matters because the generator shares the
// machine with the servers.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::bench {

struct Answer {
  bool good = false;
  std::string_view text;  // The message of an error, or else the content.
};

// These functions remove one complete response from the front of `in`. They return nothing if it is
// not complete yet.
std::optional<Answer> TakeHttpResponse(std::string_view& in);
// Takes PostgreSQL's messages up to the ReadyForQuery that answers a Sync.
std::optional<Answer> TakePostgresResponse(std::string_view& in);

// Returns the messages that run a prepared statement with parameters in text form.
std::string BindAndExecute(std::string_view statement,
                           const std::vector<std::string_view>& parameters);
inline constexpr std::string_view kPostgresSync("S\0\0\0\4", 5);

}  // namespace holdfast::bench
