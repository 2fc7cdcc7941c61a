// As little of HTTP and of PostgreSQL's protocol as a load needs. Spoken by hand, they cost the
// generator less than a library does, and it shares the machine with the servers.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::bench {

struct Answer {
  bool good = false;
  std::string_view text;  // of an error; or the content, if there is one
};

// These take a complete answer off the front of what has come; nothing: it is not complete.
std::optional<Answer> TakeResponse(std::string_view& in);
// Of PostgreSQL: everything up to the ReadyForQuery that a Sync brings.
std::optional<Answer> TakeAnswers(std::string_view& in);

// Of a prepared statement, with parameters in text.
std::string BindAndExecute(std::string_view statement,
                           const std::vector<std::string_view>& parameters);
inline constexpr std::string_view kPostgresSync("S\0\0\0\4", 5);

}  // namespace holdfast::bench
