// The gzip and deflate content codings, which gRPC also uses for its messages.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

namespace holdfast::http {

enum class Coding { kNone, kGzip, kDeflate };

// Parses a Content-Encoding header. Returns nullopt for an unknown coding.
std::optional<Coding> ParseCoding(std::string_view content_encoding);
// Returns the name for Content-Encoding. `coding` must not be kNone.
const char* CodingName(Coding coding);

std::string Compress(std::string_view plain, Coding coding);
enum class DecompressError { kCorrupt, kTooLarge };
// Stops with kTooLarge as soon as the result exceeds `bytes_max`.
std::variant<std::string, DecompressError> Decompress(std::string_view compressed, Coding coding,
                                                      std::size_t bytes_max);

}  // namespace holdfast::http
