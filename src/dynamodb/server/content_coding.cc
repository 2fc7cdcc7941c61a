// Negotiates, compresses and decompresses HTTP bodies with zlib.
#include "dynamodb/server/content_coding.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include <zlib.h>

#include "common/base/text.h"

namespace holdfast::dynamodb_server {
namespace {

constexpr std::size_t kCompressedBytesMin = 4096;  // DynamoDB compresses only larger bodies.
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

// Like DynamoDB, this uses the first `q`, and treats values above 1 and non-numbers as 1.
double ParseQuality(std::string_view parameters) {
  while (!parameters.empty()) {
    const std::string_view parameter = Trim(CutAt(parameters, ';'));
    if (parameter.starts_with("q=")) {
      const std::string_view text = Trim(parameter.substr(2));
      double quality = 1;
      const char* end = text.data() + text.size();
      return std::from_chars(text.data(), end, quality).ptr == end ? std::min(quality, 1.0) : 1.0;
    }
  }
  return 1;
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

Coding ChooseCoding(std::string_view accept_encoding, std::size_t body_bytes) {
  if (accept_encoding.empty() || body_bytes <= kCompressedBytesMin) {
    return Coding::kNone;
  }
  std::pair<double, Coding> best{0, Coding::kNone};
  const auto offer = [&best](double quality, Coding coding) {
    if (quality > best.first) {
      best = {quality, coding};
    }
  };
  double wildcard_quality = 0;  // applies to the codings that are not named
  bool named_gzip = false;
  bool named_deflate = false;
  while (!accept_encoding.empty()) {
    std::string_view parameters = CutAt(accept_encoding, ',');
    const std::string name = Lower(Trim(CutAt(parameters, ';')));
    const double quality = ParseQuality(parameters);
    if (name == "gzip") {
      named_gzip = true;
      offer(quality, Coding::kGzip);
    } else if (name == "deflate") {
      named_deflate = true;
      offer(quality, Coding::kDeflate);
    } else if (name == "*") {
      wildcard_quality = quality;
    }
  }
  offer(named_gzip ? 0 : wildcard_quality, Coding::kGzip);
  offer(named_deflate ? 0 : wildcard_quality, Coding::kDeflate);
  return best.second;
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

std::uint32_t Crc32(std::string_view bytes) {
  return static_cast<std::uint32_t>(crc32_z(0, Input(bytes), bytes.size()));
}

}  // namespace holdfast::dynamodb_server
