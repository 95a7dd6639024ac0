from django.db import models


class Product(models.Model):
    photo = models.FileField()
    size = models.IntegerField(null=True)
