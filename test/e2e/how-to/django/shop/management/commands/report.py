from django.core.management import BaseCommand

from shop.models import Product


class Command(BaseCommand):
    def handle(self, **options):
        print(Product.objects.count(), "in stock")
