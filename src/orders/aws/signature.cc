// Builds the canonical form of a request, and derives the key that signs it.
#include "orders/aws/signature.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include <absl/strings/escaping.h>
#include <absl/strings/str_join.h>
#include <absl/time/time.h>
#include <fmt/core.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "common/base/check.h"
#include "common/base/sha256.h"
#include "common/base/text.h"

namespace holdfast::aws {
namespace {

const unsigned char* AsBytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

std::string Hmac(std::string_view key, std::string_view text) {
  std::string mac(SHA256_DIGEST_LENGTH, '\0');
  const unsigned char* result =
      HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), AsBytes(text), text.size(),
           reinterpret_cast<unsigned char*>(mac.data()), nullptr);
  HF_CHECK(result != nullptr, "OpenSSL can compute an HMAC");
  return mac;
}

// Drops empty segments and escapes the others, even if they are escaped already. The parser of the
// URL has removed the segments `.` and `..`.
std::string MakeCanonicalPath(const std::string& path) {
  std::string canonical;
  for (std::string_view rest = path; !rest.empty();) {
    if (const std::string segment(CutAt(rest, '/')); !segment.empty()) {
      canonical += '/' + fetch::PercentEncode(segment);
    }
  }
  return canonical.empty() || path.ends_with('/') ? canonical + '/' : canonical;
}

std::string MakeCanonicalQuery(std::string_view query) {
  std::vector<std::pair<std::string, std::string>> parameters;
  while (!query.empty()) {
    std::string_view value = CutAt(query, '&');
    const std::string_view name = CutAt(value, '=');
    parameters.emplace_back(name, value);
  }
  std::sort(parameters.begin(), parameters.end());
  return absl::StrJoin(parameters, "&", absl::PairFormatter("="));
}

}  // namespace

void SignRequest(fetch::Request& request, const Credentials& keys, const std::string& region,
                 const std::string& service, WallTime now) {
  const Result<fetch::RequestTarget> target = fetch::ParseTarget(request.url, "url");
  HF_CHECK(target.ok(), "the endpoint was validated at startup");
  const std::string time = absl::FormatTime(
      "%Y%m%dT%H%M%SZ", absl::UnixEpoch() + absl::FromChrono(now.time_since_epoch()),
      absl::UTCTimeZone());
  request.fields.push_back("Host: " + target->host);
  request.fields.push_back("X-Amz-Date: " + time);
  if (!keys.token.empty()) {
    request.fields.push_back("X-Amz-Security-Token: " + keys.token);
  }

  std::map<std::string, std::string_view> sorted;
  for (std::string_view field : request.fields) {
    const std::string name = Lower(CutAt(field, ':'));
    const bool is_new = sorted.emplace(name, Trim(field)).second;
    HF_CHECK(is_new, "the fields of a signed request have distinct names");
  }
  std::string names;
  std::string lines;
  for (const auto& [name, value] : sorted) {
    names += (names.empty() ? "" : ";") + name;
    lines += fmt::format("{}:{}\n", name, value);
  }
  const std::string canonical =
      fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, MakeCanonicalPath(target->path),
                  MakeCanonicalQuery(target->query), lines, names, Sha256Hex(request.body));

  const std::string day = time.substr(0, 8);
  const std::string scope = fmt::format("{}/{}/{}/aws4_request", day, region, service);
  const std::string key =
      Hmac(Hmac(Hmac(Hmac("AWS4" + keys.secret, day), region), service), "aws4_request");
  const std::string signature =
      Hmac(key, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, Sha256Hex(canonical)));
  request.fields.push_back(fmt::format(
      "Authorization: AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
      keys.key_id, scope, names, absl::BytesToHexString(signature)));
}

}  // namespace holdfast::aws
