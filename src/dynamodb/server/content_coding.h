// Compressed bodies, as DynamoDB takes and gives them: gzip and deflate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast::dynamodb_server {

enum class Coding { kNone, kGzip, kDeflate };

// The value of Content-Encoding; nothing if the coding is not known.
std::optional<Coding> CodingOf(std::string_view content_encoding);
// What a client takes that sent this Accept-Encoding. Small answers are not worth it.
Coding ChooseCoding(std::string_view accept_encoding, std::size_t body_bytes);
// As Content-Encoding has it; not for kNone.
const char* NameOf(Coding coding);

std::string Compress(std::string_view plain, Coding coding);
// Nothing: it is damaged, or longer than that when it is unpacked.
std::optional<std::string> Decompress(std::string_view packed, Coding coding,
                                      std::size_t bytes_max);

// Of x-amz-crc32.
std::uint32_t Crc32(std::string_view bytes);

}  // namespace holdfast::dynamodb_server
