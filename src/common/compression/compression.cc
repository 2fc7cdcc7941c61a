#include "common/compression/compression.h"

#include <memory>

#include <zstd.h>

#include "common/base/check.h"

namespace holdfast {
namespace {

constexpr int kLevel = 1;

struct ContextDeleter {
  void operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }
  void operator()(ZSTD_DCtx* context) const { ZSTD_freeDCtx(context); }
};

}  // namespace

std::string Compress(std::string_view bytes) {
  // Creating a context takes longer than compressing a small batch.
  thread_local const std::unique_ptr<ZSTD_CCtx, ContextDeleter> kContext(ZSTD_createCCtx());
  HF_CHECK(kContext != nullptr, "there is memory for a compression context");
  std::string frame(ZSTD_compressBound(bytes.size()), '\0');
  const std::size_t size = ZSTD_compressCCtx(kContext.get(), frame.data(), frame.size(),
                                             bytes.data(), bytes.size(), kLevel);
  HF_CHECK(ZSTD_isError(size) == 0, "the frame fits into its bound");
  frame.resize(size);
  return frame;
}

std::optional<std::string> Decompress(std::string_view frame, std::size_t size_max) {
  thread_local const std::unique_ptr<ZSTD_DCtx, ContextDeleter> kContext(ZSTD_createDCtx());
  HF_CHECK(kContext != nullptr, "there is memory for a decompression context");
  // The values for an error and for an unknown size are the two largest ones.
  const auto size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size > size_max || size >= ZSTD_CONTENTSIZE_ERROR ||
      ZSTD_findFrameCompressedSize(frame.data(), frame.size()) != frame.size()) {
    return std::nullopt;
  }
  std::string bytes(size, '\0');
  if (ZSTD_decompressDCtx(kContext.get(), bytes.data(), bytes.size(), frame.data(), frame.size()) !=
      size) {
    return std::nullopt;
  }
  return bytes;
}

}  // namespace holdfast
