# SPDX-License-Identifier: Apache-2.0
"""The scan for wrappers and optimizers runs inside a training, where it must leave no trace."""

import gc
import weakref

from mergewise_torch.heap import live_objects


class Base:
    pass


class Derived(Base):
    pass


class Proxy:
    @property
    def __class__(self):
        raise AssertionError("the scan has woken a proxy")


def test_it_finds_subclasses_and_asks_no_object():
    objects = [Base(), Derived(), Proxy()]
    assert set(live_objects(Base)) == set(objects[:2])


def test_it_keeps_nothing_alive():
    gc.disable()
    try:
        other = Proxy()
        reference = weakref.ref(other)
        live_objects(Base)
        del other
        assert reference() is None
    finally:
        gc.enable()
