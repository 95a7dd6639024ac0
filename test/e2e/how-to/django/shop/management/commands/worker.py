import os
import signal
import socket
import sys
import time

from django.core.management import BaseCommand

from shop.models import Product


def announce(photo):
    """Contacts the mail server and a DNS server. Both record this container's host name."""
    sender = socket.gethostname()
    try:
        with socket.create_connection((os.environ["MAIL_SERVER"], 25), timeout=2) as server:
            server.sendall(f"{sender}.mail\n".encode())
    except OSError as error:
        print(f"cannot mail {photo}: {error}")
    try:
        socket.gethostbyname(f"{sender}.example.com.")
    except OSError as error:
        print(f"cannot look up {photo}: {error}")


class Command(BaseCommand):
    help = "Measures and announces uploaded photos. Exits if it loses the database."

    def handle(self, **options):
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        while True:
            for product in Product.objects.filter(size=None):
                product.size = product.photo.size
                product.save()
                if os.environ.get("MAIL_SERVER"):
                    announce(product.photo.name)
            time.sleep(1)
