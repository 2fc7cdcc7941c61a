// Signatures of requests, version 4: who asks, and for which region. Without access keys any
// credentials count, but they have to be there, as DynamoDB wants it.
#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "common/base/time.h"
#include "common/http/http_request.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb_server {

struct AccessKey {
  std::string id;
  std::string secret;
};

// "ID:SECRET"
Result<AccessKey> ParseAccessKey(std::string_view text);

struct Signer {
  std::string region;
};

// Why a signature does not count: type and message of an error with status 400.
struct BadSignature {
  std::string type;
  std::string message;
};

class Signatures {
 public:
  explicit Signatures(std::vector<AccessKey> keys, std::string service = "dynamodb");

  std::variant<Signer, BadSignature> Check(const http::HttpRequest& request, WallTime now);

  bool has_keys() const { return !keys_.empty(); }
  // Whether it is the secret of one of the keys.
  bool IsSecret(std::string_view text) const;

 private:
  struct Key : AccessKey {
    // Derived from the secret for one day and region; most requests are of the same.
    std::string scope;
    std::string signing_key;
  };
  const std::string& SigningKey(Key& key, std::string_view date, std::string_view region);

  const std::string service_;
  std::vector<Key> keys_;
};

}  // namespace holdfast::dynamodb_server
