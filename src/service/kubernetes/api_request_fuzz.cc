// Fuzzes the reading of Kubernetes requests. The input changes one of several valid requests, so
// that the fuzzer needs no corpus to reach the decoders of JSON and protobuf.
#include <algorithm>
#include <cstdint>

#include "service/kubernetes/testing/sample_requests.h"

// The first byte chooses the request, and whether its target or its body is changed. The next two
// give the position and the length of the part that the remaining bytes replace.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  constexpr std::size_t kChoices = 3;
  static const auto kSamples = holdfast::kubernetes::SampleRequests();
  if (size < kChoices) {
    return 0;
  }
  holdfast::http::HttpRequest request = kSamples.at(data[0] / 4U % kSamples.size());
  std::string& text = data[0] % 4 == 0 || request.body.empty() ? request.target : request.body;
  text.replace(text.size() * data[1] / UINT8_MAX, data[2],
               std::string(data + kChoices, data + size));
  holdfast::kubernetes::CheckAnyRequest(request);
  return 0;
}
