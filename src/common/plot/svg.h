// Writes an SVG image with a white background. This is the drawing layer below chart.h.
// Coordinates are pixels from the upper left corner.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::plot {

// The `attributes` of these methods are copied verbatim, for example stroke="#ddd". They must not
// contain user input.
class Svg {
 public:
  Svg(double width, double height, int font_size);

  void DrawLine(double x1, double y1, double x2, double y2, std::string_view attributes);
  // The rectangle is at least one pixel wide, so that a short interval stays visible.
  void DrawRectangle(double x, double y, double width, double height, std::string_view attributes);
  // `commands` is the `d` attribute of an SVG path.
  void DrawPath(std::string_view commands, std::string_view attributes);
  // `text` is escaped, so it may be any UTF-8. `anchor` is "start", "middle" or "end", and says
  // which part of the text lies at `x`.
  void DrawText(double x, double y, const char* anchor, const char* color, std::string_view text);

  // Returns the complete document.
  std::string Finish() const { return svg_ + "</svg>\n"; }

 private:
  std::string svg_;
};

}  // namespace holdfast::plot
