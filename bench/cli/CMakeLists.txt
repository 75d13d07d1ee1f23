# SPDX-License-Identifier: Apache-2.0
# The command line: a library of the subcommands, and main. It connects the other libraries, and turns errors into exit
# codes.
mergewise_library(cli
  SOURCES
    calibrate_command.cpp
    check_command.cpp
    commands.cpp
    options/compressor_option.cpp
    describe_command.cpp
    options/device_option.cpp
    diagnose_command.cpp
    help/catalog.cpp
    help/completion.cpp
    help/help.cpp
    help/help_commands.cpp
    help/option_info.cpp
    import_command.cpp
    launches.cpp
    options/link_option.cpp
    list_command.cpp
    plan/measured_case.cpp
    options/model_options.cpp
    own_command.cpp
    plan_command.cpp
    plan/plan_document.cpp
    plan/plan_output.cpp
    python_commands.cpp
    options/job_flags.cpp options/job_options.cpp
    options/config_with_flags.cpp options/strategy_selection.cpp
    options/rank_options.cpp
    options/ratio_option.cpp
    rank_command.cpp
    recommend_command.cpp
    options/report_option.cpp
    report_command.cpp
    reproduce_command.cpp
    run_advisor.cpp
    run_arguments.cpp
    run_command.cpp
    run_source.cpp
    selftest_command.cpp
    simulate_command.cpp
    options/strategy_flags.cpp
    version_command.cpp
  DEPENDS mergewise::advice mergewise::describe mergewise::dry_run mergewise::layers mergewise::repeat mergewise::selftest
          mergewise::plan_export mergewise::launch mergewise::papers mergewise::session mergewise::simulator
          mergewise::recommend mergewise::diagnose mergewise::traces_diagnosis mergewise::traces_reader
  PRIVATE fmt::fmt CLI11::CLI11)

# The binary is linked twice, because the installed one must not contain the checkout's path.
add_executable(mergewise_program main.cpp)
add_executable(mergewise_installed main.cpp ../loaders/source_directory.cpp)
target_compile_definitions(mergewise_installed PRIVATE MERGEWISE_SOURCE_DIRECTORY="")
set_target_properties(mergewise_program mergewise_installed PROPERTIES OUTPUT_NAME mergewise)
set_target_properties(mergewise_installed PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
foreach(program mergewise_program mergewise_installed)
  target_link_libraries(${program} PRIVATE mergewise::cli)
endforeach()
add_dependencies(mergewise mergewise_program mergewise_installed)
add_dependencies(mergewise_installed mergewise_capi)  # The compression hook's libraries are installed with the binary.

# The modules of bench/runtime/backend resolve all non-CUDA symbols from the binary.
foreach(module mergewise_gpu mergewise_cupti)
  if(TARGET ${module})
    set_target_properties(mergewise_program mergewise_installed PROPERTIES ENABLE_EXPORTS ON)
    add_dependencies(mergewise_installed ${module})
  endif()
endforeach()
