// Serves the web console's files. These functions do no I/O, and any thread may call them.
#pragma once

#include <string_view>
#include <vector>

#include "common/http/http_request.h"
#include "common/http/http_response.h"
#include "service/console/bundle.h"

namespace holdfast::console {

inline bool IsBuiltIn() {
  return !BundledFiles().empty();
}

inline bool IsConsolePath(std::string_view path) {
  return path == "/ui" || path.starts_with("/ui/");
}

// Responds to a request for a console path. A path that names no file gets the page, which shows
// the view with that path, so that every view has a link. All addresses in the page are relative,
// so it also works below a proxy's prefix.
http::HttpResponse ServeFile(const http::HttpRequest& request,
                             const std::vector<File>& files = BundledFiles());

}  // namespace holdfast::console
