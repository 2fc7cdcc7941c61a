#include "service/console/bundle.h"

#ifdef HOLDFAST_CONSOLE_DIST
// C++20 cannot embed a file, but the assembler can. This defines the function `name`, which returns
// the file's bytes.
#define HOLDFAST_EMBED(name, file)                                      \
  asm(".pushsection .rodata\n"                                          \
      "holdfast_begin_" #name                                           \
      ":\n"                                                             \
      ".incbin \"" HOLDFAST_CONSOLE_DIST "/" file                       \
      "\"\n"                                                            \
      "holdfast_end_" #name                                             \
      ":\n"                                                             \
      ".popsection\n");                                                 \
  extern "C" const char holdfast_begin_##name[], holdfast_end_##name[]; \
  static std::string_view name() {                                      \
    return {holdfast_begin_##name, holdfast_end_##name};                \
  }

// NOLINTBEGIN: the linker's symbols are arrays of unknown size.
HOLDFAST_EMBED(Page, "index.html")
HOLDFAST_EMBED(GzippedPage, "index.html.gz")
HOLDFAST_EMBED(Script, "console.js")
HOLDFAST_EMBED(GzippedScript, "console.js.gz")
HOLDFAST_EMBED(Styles, "console.css")
HOLDFAST_EMBED(GzippedStyles, "console.css.gz")
HOLDFAST_EMBED(Icon, "icon.svg")
HOLDFAST_EMBED(GzippedIcon, "icon.svg.gz")
// NOLINTEND
#endif

namespace holdfast::console {

const std::vector<File>& BundledFiles() {
  static const std::vector<File> files{
#ifdef HOLDFAST_CONSOLE_DIST
      {"index.html", "text/html; charset=utf-8", Page(), GzippedPage()},
      {"console.js", "text/javascript; charset=utf-8", Script(), GzippedScript()},
      {"console.css", "text/css; charset=utf-8", Styles(), GzippedStyles()},
      {"icon.svg", "image/svg+xml", Icon(), GzippedIcon()},
#endif
  };
  return files;
}

}  // namespace holdfast::console
