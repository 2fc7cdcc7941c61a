// Compresses stored bytes with Zstandard, at its fastest regular level. Any thread may call these.
//
// Another version of the library may produce other bytes for the same input, so nothing that must
// be equal on all nodes may be derived from compressed bytes that each node produces itself.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace holdfast {

// Returns one frame, which states the size of `bytes`.
std::string Compress(std::string_view bytes);

// Returns nothing unless `frame` is exactly one valid frame that states a size of at most
// `size_max`.
std::optional<std::string> Decompress(std::string_view frame, std::size_t size_max);

}  // namespace holdfast
