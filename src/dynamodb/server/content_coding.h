// The gzip and deflate content codings, which DynamoDB supports for requests and responses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

namespace holdfast::dynamodb_server {

enum class Coding { kNone, kGzip, kDeflate };

// Parses a Content-Encoding header. Returns nullopt for an unknown coding.
std::optional<Coding> ParseCoding(std::string_view content_encoding);
// Chooses the coding of a response from Accept-Encoding. Small responses are not compressed.
Coding ChooseCoding(std::string_view accept_encoding, std::size_t body_bytes);
// Returns the name for Content-Encoding. `coding` must not be kNone.
const char* CodingName(Coding coding);

std::string Compress(std::string_view plain, Coding coding);
enum class DecompressError { kCorrupt, kTooLarge };
// Stops with kTooLarge as soon as the result exceeds `bytes_max`.
std::variant<std::string, DecompressError> Decompress(std::string_view compressed, Coding coding,
                                                      std::size_t bytes_max);

// Returns the checksum for the x-amz-crc32 header.
std::uint32_t Crc32(std::string_view bytes);

}  // namespace holdfast::dynamodb_server
