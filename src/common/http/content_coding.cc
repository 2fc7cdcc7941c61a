// Compresses and decompresses HTTP bodies with zlib.
#include "common/http/content_coding.h"

#include <algorithm>

#include <zlib.h>

#include "common/base/text.h"

namespace holdfast::http {
namespace {

constexpr int kWindowBits = 15;

int WindowBits(Coding coding) {
  return coding == Coding::kGzip ? kWindowBits + 16 : kWindowBits;
}

// zlib does not modify its input, but its interface does not declare it const by default.
Bytef* Input(std::string_view bytes) {
  return const_cast<Bytef*>(reinterpret_cast<const Bytef*>(bytes.data()));
}
Bytef* Output(std::string& bytes, std::size_t at) {
  return reinterpret_cast<Bytef*>(bytes.data() + at);
}

}  // namespace

std::optional<Coding> ParseCoding(std::string_view content_encoding) {
  const std::string name = Lower(Trim(content_encoding));
  if (name.empty() || name == "identity") {
    return Coding::kNone;
  }
  if (name == "gzip") {
    return Coding::kGzip;
  }
  return name == "deflate" ? std::optional(Coding::kDeflate) : std::nullopt;
}

const char* CodingName(Coding coding) {
  return coding == Coding::kGzip ? "gzip" : "deflate";
}

std::string Compress(std::string_view plain, Coding coding) {
  z_stream stream{};
  // Clients are usually nearby, so speed matters more than size.
  deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, WindowBits(coding), 8, Z_DEFAULT_STRATEGY);
  std::string compressed(deflateBound(&stream, plain.size()), '\0');
  stream.next_in = Input(plain);
  stream.avail_in = static_cast<uInt>(plain.size());
  stream.next_out = Output(compressed, 0);
  stream.avail_out = static_cast<uInt>(compressed.size());
  deflate(&stream, Z_FINISH);
  compressed.resize(stream.total_out);
  deflateEnd(&stream);
  return compressed;
}

std::variant<std::string, DecompressError> Decompress(std::string_view compressed, Coding coding,
                                                      std::size_t bytes_max) {
  z_stream stream{};
  if (inflateInit2(&stream, WindowBits(coding)) != Z_OK) {
    return DecompressError::kCorrupt;
  }
  stream.next_in = Input(compressed);
  stream.avail_in = static_cast<uInt>(compressed.size());
  std::string plain;
  std::size_t size = 0;
  int state = Z_OK;
  while (state == Z_OK && size <= bytes_max) {
    if (size == plain.size()) {
      plain.resize(std::min(std::max(4 * compressed.size(), 2 * size), bytes_max + 1));
    }
    stream.next_out = Output(plain, size);
    stream.avail_out = static_cast<uInt>(plain.size() - size);
    state = inflate(&stream, Z_NO_FLUSH);
    size = plain.size() - stream.avail_out;
    // A gzip stream may have several members.
    if (state == Z_STREAM_END && stream.avail_in > 0 && coding == Coding::kGzip) {
      state = inflateReset(&stream);
    }
  }
  const bool complete = state == Z_STREAM_END && stream.avail_in == 0;
  inflateEnd(&stream);
  if (size > bytes_max) {
    return DecompressError::kTooLarge;
  }
  if (!complete) {
    return DecompressError::kCorrupt;
  }
  plain.resize(size);
  return plain;
}

}  // namespace holdfast::http
