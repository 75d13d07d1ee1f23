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
    help/usage_errors.cpp
    import_command.cpp
    run/launches.cpp
    run/older_launches.cpp
    run/predicted_run.cpp
    options/link_option.cpp
    list_command.cpp
    plan/measured_case.cpp
    options/machine_facts.cpp
    options/model_options.cpp
    options/network_options.cpp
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
    run/run_advisor.cpp
    run/run_arguments.cpp
    run/run_command.cpp
    run/run_options.cpp
    run/run_source.cpp run/run_notes.cpp
    selftest_command.cpp
    simulate_command.cpp
    options/strategy_flags.cpp
    version_command.cpp
  DEPENDS mergewise::advice mergewise::describe mergewise::dry_run mergewise::layers mergewise::repeat mergewise::selftest
          mergewise::plan_export mergewise::launch mergewise::papers mergewise::session mergewise::advice_stored
          mergewise::recommend mergewise::diagnose mergewise::traces_diagnosis mergewise::traces_reader
  PRIVATE fmt::fmt CLI11::CLI11)

add_custom_target(installed_programs)

# mergewise_add_program(TARGET NAME MAIN [LIBRARY...]): links the program NAME twice, as TARGET_program and as
# TARGET_installed, because the installed one must not contain the checkout's path.
function(mergewise_add_program target name main)
  add_executable(${target}_program ${main})
  add_executable(${target}_installed ${main} ../loaders/source_directory.cpp)
  set_target_properties(${target}_installed PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
  target_compile_definitions(${target}_installed PRIVATE MERGEWISE_SOURCE_DIRECTORY="")
  add_dependencies(installed_programs ${target}_installed)
  foreach(program ${target}_program ${target}_installed)
    set_target_properties(${program} PROPERTIES OUTPUT_NAME ${name})
    target_link_libraries(${program} PRIVATE ${ARGN} mergewise::cli)
    set_property(GLOBAL APPEND PROPERTY mergewise_programs ${program})
    add_dependencies(mergewise ${program})
  endforeach()
  # The modules of bench/runtime/backend resolve all non-CUDA symbols from the binary.
  foreach(module mergewise_gpu mergewise_cupti)
    if(TARGET ${module})
      set_target_properties(${target}_program ${target}_installed PROPERTIES ENABLE_EXPORTS ON)
      add_dependencies(${target}_installed ${module})
    endif()
  endforeach()
endfunction()

mergewise_add_program(mergewise mergewise main.cpp)
add_dependencies(mergewise_installed mergewise_capi)  # The compression hook's libraries are installed with the binary.

if(TARGET mergewise::steps)
  add_library(mergewise_steps_main OBJECT steps_main.cpp)
  target_link_libraries(mergewise_steps_main PUBLIC mergewise::cli mergewise::steps PRIVATE fmt::fmt CLI11::CLI11)
  mergewise_untimed(mergewise_steps_main)
  mergewise_add_program(mergewise_steps mergewise_steps $<TARGET_OBJECTS:mergewise_steps_main> mergewise::steps)
endif()
