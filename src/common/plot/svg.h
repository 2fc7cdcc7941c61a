// Pictures as SVG on a white ground: what all plots of the programs are drawn with. Places are
// pixels from the upper left corner.
#pragma once

#include <string>
#include <string_view>

namespace holdfast::plot {

class Svg {
 public:
  Svg(double width, double height, int font_size);

  // `style`: attributes such as stroke="#ddd".
  void Line(double x1, double y1, double x2, double y2, std::string_view style);
  void Box(double x, double y, double width, double height, std::string_view style);
  // `moves`: the d of an SVG path.
  void Path(std::string_view moves, std::string_view style);
  // Any text. `anchor`: which end of it is at x: start, middle or end.
  void Text(double x, double y, const char* anchor, const char* color, std::string_view text);

  std::string Finish() const { return svg_ + "</svg>\n"; }

 private:
  std::string svg_;
};

// The least of 1, 2 and 5 times a power of ten that parts `length` into at most so many steps.
double RoundStep(double length, int steps_most);

}  // namespace holdfast::plot
