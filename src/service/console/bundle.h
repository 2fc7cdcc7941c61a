// The web console's files, which are built from console/ and embedded in the program.
#pragma once

#include <string_view>
#include <vector>

namespace holdfast::console {

struct File {
  std::string_view name;
  std::string_view content_type;
  std::string_view bytes;
  std::string_view gzipped;
};

// The first file is the page itself. The list is empty if the program was built without Node.js.
const std::vector<File>& BundledFiles();

}  // namespace holdfast::console
