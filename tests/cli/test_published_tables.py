# SPDX-License-Identifier: Apache-2.0
"""A published table is read as spreadsheets save it, and as its authors' repository has it."""

import re
from pathlib import Path

import pytest

CLEAN = "model,batch_size,network,method,gpus,samples_per_s\n" + "".join(
    f"ResNet-50,64,10GbE with TCP/IP,{method},{gpus},{rate}\n"
    for method, gpus, rate in [
        ("BSP-A2A", 1, 240.5),
        ("BSP-A2A", 8, 1200.5),
        ("WFBP-A2A", 8, 1400.5),
        ("MG-WFBP", 8, 1500.5),
    ]
)
FORMS = {
    "quotes": re.sub(r"[^,\n]+", r'"\g<0>"', CLEAN),
    "tabs": CLEAN.replace(",", "\t"),
    "german": CLEAN.replace(",", ";").replace(".", ","),
    "remarks": CLEAN.replace("\n", ',"a,\n""b"""\r\n'),
    "comma at the end": CLEAN.replace("\n", ",\n"),
    "title": f"Our rates; all, of them\n,,,\n{CLEAN},,,,,\n",
    "capitals": CLEAN.replace("model,batch_size", "Model,Batch Size").replace("MG-WFBP", "mg-wfbp"),
}

# The numbers are made up. The layout is that of ddl-benchmarks.
MARKDOWN = """# Results

|  DNN | BS | CONNECTION | METHOD | 1 GPU | 8 GPUs | 16 GPUs |
|----- | --- | --- | --- | --- | --- | --- |
| ResNet-50 | 64 | 10GbE with TCP/IP | BSP-A2A | 240.5 | 1200.500 +- 1.25 | 2300.000 +- 0.00 |
| ResNet-50 | 64 | 10GbE with TCP/IP | WFBP-A2A | 240.5 | 1400.500 +- 2.50 | 2600.000 +- 9.00 |
| ResNet-50 | 64 | 10GbE with TCP/IP | MG-WFBP | 240.5 | 1500.500 +- 3.75 | 2900.000 +- 8.00 |

# Figures
<img src="./a.png"/>"""
README = "results/2020-05-29/README.md"


def clone(folder, text=MARKDOWN):
    (folder / README).parent.mkdir(parents=True)
    (folder / README).write_text(text)
    return folder


def tables(program, folder):
    return program.json("reproduce", "ddl_benchmarks", "--reference", folder, "--no-report", "--format", "json")[
        "papers"
    ][0]["tables"]


def reproduce(program, folder, text):
    (folder / "published").mkdir(exist_ok=True)
    (folder / "published/ddl_benchmarks_2020.csv").write_text(text)
    return program.run("reproduce", "ddl_benchmarks", "--reference", folder)


@pytest.mark.parametrize("form", FORMS)
def test_it_gives_the_result_of_the_clean_table(program, tmp_path, form):
    done = reproduce(program, tmp_path, FORMS[form])
    assert done.returncode == 0, done.stderr
    assert done.stdout == reproduce(program, tmp_path, CLEAN).stdout


@pytest.mark.parametrize(("rate", "said"), [('"1,200"', "thousands"), ('"1200', "never closed")])
def test_what_is_unclear_is_refused_with_its_place(program, tmp_path, rate, said):
    done = reproduce(program, tmp_path, CLEAN.replace("1200.5", rate))
    assert done.returncode == 2 and said in done.stderr and ".csv:3:42:" in done.stderr


@pytest.mark.parametrize(("place", "line_end"), [(".", " \n"), ("ddl-benchmarks", "\r\n")])
def test_a_clone_gives_the_result_of_its_table_as_csv_which_has_precedence(program, tmp_path, place, line_end):
    clone(tmp_path / place, MARKDOWN.replace("\n", line_end))
    cloned = tables(program, tmp_path)
    assert [row[2:4] for row in cloned[1]["rows"]] == [[8, 1500.5], [16, 2900]]
    assert README in " ".join(cloned[1]["notes"])
    reproduce(program, tmp_path, CLEAN)
    typed = tables(program, tmp_path)
    assert [table["rows"] for table in typed] == [table["rows"][:1] for table in cloned]
    assert "published/ddl_benchmarks_2020.csv" in " ".join(typed[1]["notes"])


@pytest.mark.parametrize("flags", [[], ["--reference", "."]])
def test_the_printed_commands_lead_to_the_result(program, tmp_path, monkeypatch, flags):
    monkeypatch.chdir(tmp_path)
    done = program.run("reproduce", "ddl_benchmarks", "--no-report", *flags, MERGEWISE_REFERENCE="", COLUMNS="80")
    get, run = re.findall(r"`(.+?)`", done.stdout)
    assert get == "git clone https://github.com/HKBU-HPML/ddl-benchmarks"
    clone(Path(get.rpartition("/")[2]))
    done = program.run(*run.split()[1:], "--no-report")
    assert done.returncode == 0 and "of 2 of 2 rows" in done.stdout


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (MARKDOWN.partition("00.000 +- 8")[0], "7:1: the row does not fit"),
        (MARKDOWN.replace("+- 1.25", "+- x"), "5:70: 'x', expected a number"),
        (MARKDOWN.replace("8 GPUs", "2 nodes"), "3:45: '2 nodes', expected a whole number"),
        ("# Results\n", "1:1: there is no table"),
    ],
    ids=["cut", "cell", "heading", "no table"],
)
def test_a_damaged_clone_is_refused_with_its_place(program, tmp_path, text, said):
    done = program.run("reproduce", "ddl_benchmarks", "--reference", clone(tmp_path, text))
    assert done.returncode == 2 and f"README.md:{said}" in done.stderr


def test_the_output_does_not_replace_the_table_of_a_clone(program, tmp_path):
    done = program.run("reproduce", "ddl_benchmarks", "--reference", clone(tmp_path), "--out", tmp_path / README)
    assert done.returncode == 2 and (tmp_path / README).read_text() == MARKDOWN
