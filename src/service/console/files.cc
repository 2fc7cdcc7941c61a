#include "service/console/files.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_replace.h"
#include "common/base/crc32c.h"
#include "common/base/text.h"
#include "common/http/problem.h"

namespace holdfast::console {
namespace {

// The page can load only its own files and talk only to this server. Without Trusted Types
// policies, no script can turn a string into markup, so a lock's name cannot become part of the
// page.
constexpr std::string_view kContentSecurityPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

bool AcceptsGzip(std::string_view accept_encoding) {
  while (!accept_encoding.empty()) {
    std::string_view weight = CutAt(accept_encoding, ',');
    if (Lower(Trim(CutAt(weight, ';'))) == "gzip") {
      return Trim(weight).empty() || weight.find_first_of("123456789") != std::string_view::npos;
    }
  }
  return false;
}

// The page names its files as "ui/NAME", which is right for the path /ui. A proxy may have removed
// a prefix that the server does not know, so deeper paths get relative addresses too.
std::string PageFor(std::string_view path, std::string_view page) {
  std::string up = "\"";
  for (const char c : path.substr(1)) {
    up += c == '/' ? "../" : "";
  }
  return absl::StrReplaceAll(absl::string_view(page.data(), page.size()), {{"\"ui/", up + "ui/"}});
}

}  // namespace

http::HttpResponse ServeFile(const http::HttpRequest& request, const std::vector<File>& files) {
  if (files.empty()) {
    return http::ProblemResponse(
        {ErrorCode::kNotFound,
         "this build has no web console: install Node.js and npm, and configure the build with "
         "-DHOLDFAST_CONSOLE=ON",
         "path", "docs/operating/console.md"});
  }
  if (request.method != "GET") {
    return http::WrongMethodResponse(request.path(), "GET");
  }
  const auto named = std::find_if(files.begin(), files.end(), [&](const File& file) {
    return request.path() == "/ui/" + std::string(file.name);
  });
  const File& file = named != files.end() ? *named : files.front();
  const bool is_page = &file == &files.front();
  const bool gzip = !is_page && AcceptsGzip(request.Field("accept-encoding"));
  const std::string page = is_page ? PageFor(request.path(), file.bytes) : std::string();
  const std::string_view bytes = is_page ? page : gzip ? file.gzipped : file.bytes;
  const std::string tag = "\"" + std::to_string(Crc32c(bytes)) + "\"";

  http::HttpResponse response;
  response.AddField("Content-Security-Policy", kContentSecurityPolicy);
  response.AddField("X-Content-Type-Options", "nosniff");
  response.AddField("Referrer-Policy", "no-referrer");
  response.AddField("Cross-Origin-Resource-Policy", "same-origin");
  // The browser checks its copy each time, so that an upgrade of the server takes effect at once.
  response.AddField("Cache-Control", "no-cache");
  response.AddField("Vary", "Accept-Encoding");
  response.AddField("ETag", tag);
  if (request.Field("if-none-match") == tag) {
    response.status = 304;
    return response;
  }
  response.AddField("Content-Type", file.content_type);
  if (gzip) {
    response.AddField("Content-Encoding", "gzip");
  }
  response.body = bytes;
  return response;
}

}  // namespace holdfast::console
