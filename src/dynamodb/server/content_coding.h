// How DynamoDB chooses the content coding of a response, and its checksum.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/http/content_coding.h"

namespace holdfast::dynamodb_server {

using http::Coding;

// Chooses the coding of a response from Accept-Encoding. Small responses are not compressed.
Coding ChooseCoding(std::string_view accept_encoding, std::size_t body_bytes);

// Returns the checksum for the x-amz-crc32 header.
std::uint32_t Crc32(std::string_view bytes);

}  // namespace holdfast::dynamodb_server
