# It is linked statically, so it has neither jemalloc nor a sanitizer, and is no holdfast_program().
add_executable(holdfast-launcher main.cc)
set_target_properties(holdfast-launcher PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}")
target_link_libraries(holdfast-launcher PRIVATE holdfast_warnings)
target_compile_options(holdfast-launcher PRIVATE -fPIE -fno-sanitize=all)
target_link_options(holdfast-launcher PRIVATE -static-pie -fno-sanitize=all)
