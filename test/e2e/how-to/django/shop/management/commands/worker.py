import signal
import sys
import time

from django.core.management import BaseCommand

from shop.models import Product


class Command(BaseCommand):
    help = "Measures uploaded photos. Exits if it loses the database."

    def handle(self, **options):
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        while True:
            for product in Product.objects.filter(size=None):
                product.size = product.photo.size
                product.save()
            time.sleep(1)
