# A project of its own, as a user of the installed library would write it:
#
#   cmake -S examples/cpp -B build/examples -DCMAKE_PREFIX_PATH=<where holdfast is installed>
#   cmake --build build/examples

cmake_minimum_required(VERSION 4.4)
project(holdfast_examples LANGUAGES CXX)

find_package(Threads REQUIRED)
find_package(holdfast 0.1 REQUIRED)

add_executable(cron_once cron_once.cc)
add_executable(fenced_writer fenced_writer.cc)
add_executable(leader leader.cc)
add_executable(own_bucket own_bucket.cc)
add_executable(worker_pool worker_pool.cc)
foreach(example IN ITEMS cron_once fenced_writer leader own_bucket worker_pool)
  target_link_libraries(${example} PRIVATE holdfast::client Threads::Threads)
endforeach()
