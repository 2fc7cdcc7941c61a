// Reads the token file of a client, and has the rules that all files of secrets share.
#pragma once

#include <algorithm>
#include <cctype>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/text_file.h"
#include "holdfast/result.h"

namespace holdfast {

// Ends the message about a file without a secret, since a secret can be mistaken for a comment.
inline constexpr const char* kCommentRule = " (a line that begins with # is a comment)";

// Returns whether a line could be a heading or a ruler that lacks its #. Anybody could guess such a
// line, so a program that accepts every line of a file as a secret must refuse it.
inline bool LooksLikeComment(std::string_view line) {
  return line.contains(' ') ||
         std::ranges::none_of(line, [](unsigned char c) { return std::isalnum(c) != 0; });
}

// Returns the first token, since a file may have several during a rotation.
inline Result<std::string> ReadTokenFile(const std::string& path) {
  const Result<std::string> text = ReadTextFile(path);
  if (!text.ok()) {
    return InvalidArgument("token_file", "a readable file", text.error().message);
  }
  const std::vector<std::string> tokens = TokensOf(*text);
  if (tokens.empty()) {
    return InvalidArgument("token_file", "a file with a token",
                           path + " contains no token" + kCommentRule);
  }
  return tokens.front();
}

// Returns a function for Client::SetTokenSource. Its result is empty while the file is replaced.
inline std::function<std::string()> TokenFileSource(const std::string& path) {
  return [path] {
    const Result<std::string> token = ReadTokenFile(path);
    return token.ok() ? *token : std::string();
  };
}

}  // namespace holdfast
